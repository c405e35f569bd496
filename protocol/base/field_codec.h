// FieldWriter and FieldReader encode the fields of a struct, one call per field. One function
// template can name the fields for both, so that they agree on the order.
//
// Integers and enumerations are big-endian in their own size, and a boolean is one byte. Strings
// and vectors follow their u32 length. A format derives from each class, and adds overloads of
// operator() for its own types.
#pragma once

#include "protocol/base/boxed.h"
#include "protocol/base/byte_reader.h"
#include "protocol/base/bytes.h"
#include "protocol/base/strong_id.h"

#include <array>
#include <concepts>
#include <cstdint>
#include <type_traits>
#include <utility>
#include <vector>

namespace lvt {

template <class Format>
class FieldWriter {
public:
    explicit FieldWriter(Bytes& out) : out_(out) {}

    /// Returns the output with all fields so far. It must be called after the last field.
    Bytes& flush() {
        if (buffered_ > 0) out_.append(buffer_.data(), std::exchange(buffered_, 0));
        return out_;
    }

    void operator()(const bool& value) { (*this)(static_cast<std::uint8_t>(value)); }
    template <std::integral Number>
    void operator()(const Number& value) {
        store_big_endian(reserve(sizeof value), static_cast<std::make_unsigned_t<Number>>(value));
    }
    template <class Enum>
        requires std::is_enum_v<Enum>
    void operator()(const Enum& value) {
        (*this)(std::to_underlying(value));
    }
    template <class Tag, class Value>
    void operator()(const StrongId<Tag, Value>& value) {
        (*this)(value.value());
    }
    void operator()(const Bytes& value) { string(value); }
    template <class T>
    void operator()(const std::vector<T>& values) {
        (*this)(static_cast<std::uint32_t>(values.size()));
        for (const T& value : values) static_cast<Format&>(*this)(value);
    }
    template <class T>
    void operator()(const Boxed<T>& value) {
        static_cast<Format&>(*this)(*value);
    }

protected:
    void string(ByteView value) {
        (*this)(static_cast<std::uint32_t>(value.size()));
        flush().append(value);
    }
    /// Returns the place for the next `bytes` bytes, which may be 64 at most.
    char* reserve(std::size_t bytes) {
        if (buffered_ + bytes > buffer_.size()) flush();
        return buffer_.data() + std::exchange(buffered_, buffered_ + bytes);
    }

private:
    Bytes& out_;
    /// Numbers are collected here, because appending each one costs more than a message's body.
    std::array<char, 64> buffer_;
    std::size_t buffered_ = 0;
};

/// After invalid or truncated input, ok() is false and the fields hold arbitrary values.
template <class Format>
class FieldReader {
public:
    explicit FieldReader(ByteView bytes) : in_(bytes) {}

    bool ok() const { return in_.ok() && valid_; }
    ByteView rest() const { return in_.rest(); }

    void operator()(bool& value) { value = in_.u8() != 0; }
    template <std::integral Number>
    void operator()(Number& value) {
        if constexpr (sizeof value == 1)
            value = static_cast<Number>(in_.u8());
        else if constexpr (sizeof value == 2)
            value = static_cast<Number>(in_.u16());
        else if constexpr (sizeof value == 4)
            value = static_cast<Number>(in_.u32());
        else
            value = static_cast<Number>(in_.u64());
    }
    template <class Tag, class Value>
    void operator()(StrongId<Tag, Value>& value) {
        Value plain{};
        (*this)(plain);
        value = StrongId<Tag, Value>(plain);
    }
    void operator()(Bytes& value) { value = Bytes(string()); }
    template <class T>
    void operator()(std::vector<T>& values) {
        values.clear();
        for (std::uint32_t left = in_.u32(); left > 0 && in_.ok(); --left)
            static_cast<Format&>(*this)(values.emplace_back());
    }
    template <class T>
    void operator()(Boxed<T>& value) {
        static_cast<Format&>(*this)(*value);
    }

protected:
    ByteView string() { return in_.long_string(); }
    /// Reads an enumeration whose values end at `last`.
    template <class Enum>
    void enumeration(Enum& value, Enum last) {
        std::underlying_type_t<Enum> plain{};
        (*this)(plain);
        value = static_cast<Enum>(plain);
        require(value <= last);
    }
    void require(bool condition) { valid_ = valid_ && condition; }

private:
    ByteReader in_;
    bool valid_ = true;
};

}  // namespace lvt
