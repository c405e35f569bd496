// The values that leveret::Client sends: messages, their properties, and field tables.
#pragma once

#include "leveret/result.h"

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <format>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace leveret {

/// This is a std::string that also takes a copy of a view, as in `.body = job.body()`.
class OwnedString : public std::string {
public:
    using std::string::string;
    using std::string::operator=;
    OwnedString() = default;
    OwnedString(std::string text) : std::string(std::move(text)) {}
    OwnedString(std::string_view text) : std::string(text) {}
    template <class Byte, std::size_t Size>
        requires(sizeof(Byte) == 1)
    OwnedString(std::span<Byte, Size> bytes)
        : std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()) {}
};

/// This is a time to live such as `30s`. AMQP carries it as a decimal number of milliseconds.
class Expiration : public std::string {
public:
    using std::string::string;
    using std::string::operator=;
    Expiration() = default;
    Expiration(std::string milliseconds) : std::string(std::move(milliseconds)) {}
    template <class Count, class Unit>
    Expiration(std::chrono::duration<Count, Unit> time)
        : std::string(std::to_string(std::chrono::ceil<std::chrono::milliseconds>(time).count())) {}

    /// Returns nothing if the message does not expire.
    std::optional<std::chrono::milliseconds> duration() const;
};

class Value;
using Array = std::vector<Value>;
/// Holds headers or arguments, such as {{"x-max-length", 1000}}. A name has at most 255 bytes.
using Table = std::map<std::string, Value>;

struct Timestamp {
    /// They are counted from 1970.
    std::uint64_t seconds = 0;

    bool operator==(const Timestamp&) const = default;
};

/// The number is `digits` divided by 10 to the power of `scale`.
struct Decimal {
    std::uint8_t scale = 0;
    std::int32_t digits = 0;

    bool operator==(const Decimal&) const = default;
};

/// A value in a Table. Integers of all widths become std::int64_t, and byte arrays become strings.
/// A duration becomes a number of milliseconds, and a time of the system's clock a Timestamp.
class Value {
public:
    using Variant = std::variant<
        std::monostate, bool, std::int64_t, double, std::string, Timestamp, Decimal, Array, Table>;

    Value() = default;
    template <std::integral Integer>
    Value(Integer value) {
        if constexpr (std::same_as<Integer, bool>)
            content_ = value;
        else
            content_ = static_cast<std::int64_t>(value);
    }
    Value(double value) : content_(value) {}
    Value(const char* value) : content_(std::string(value)) {}
    Value(std::string_view value) : content_(std::string(value)) {}
    Value(std::string value) : content_(std::move(value)) {}
    Value(Timestamp value) : content_(value) {}
    template <class Count, class Unit>
    Value(std::chrono::duration<Count, Unit> time)
        : Value(std::chrono::ceil<std::chrono::milliseconds>(time).count()) {}
    template <class Duration>
    Value(std::chrono::sys_time<Duration> time)
        : Value(
              Timestamp{static_cast<std::uint64_t>(
                  std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count())}) {}
    Value(Decimal value) : content_(value) {}
    Value(Array value) : content_(std::move(value)) {}
    Value(Table value) : content_(std::move(value)) {}

    /// Returns null if the value has another type.
    template <class T>
    const T* get_if() const {
        return std::get_if<T>(&content_);
    }
    const Variant& variant() const { return content_; }
    bool operator==(const Value& other) const { return content_ == other.content_; }
    /// Returns what std::format prints, such as `17`, `text` or `{"tags": ["a", "b"]}`.
    std::string to_string() const;

private:
    Variant content_;
};

/// An empty string is not sent. Each string has at most 255 bytes.
struct Properties {
    Table headers = {};
    /// The message survives a restart if its queue is durable.
    bool persistent = true;
    std::string content_type = {};
    std::string content_encoding = {};
    std::optional<std::uint8_t> priority = {};
    std::string correlation_id = {};
    std::string reply_to = {};
    Expiration expiration = {};
    std::string message_id = {};
    std::optional<Timestamp> timestamp = {};
    std::string type = {};
    std::string user_id = {};
    std::string app_id = {};

    bool operator==(const Properties&) const = default;
};

struct Message {
    /// The default exchange routes to the queue that the routing key names.
    OwnedString exchange = {};
    OwnedString routing_key = {};
    OwnedString body = {};
    Properties properties = {};
    /// It is an error if no queue gets the message.
    bool mandatory = true;
};

}  // namespace leveret

template <>
struct std::formatter<leveret::OwnedString> : std::formatter<std::string_view> {};
template <>
struct std::formatter<leveret::Expiration> : std::formatter<std::string_view> {};
template <>
struct std::formatter<leveret::Value> : std::formatter<std::string_view> {
    auto format(const leveret::Value& value, auto& context) const {
        return std::formatter<std::string_view>::format(value.to_string(), context);
    }
    /// A Table or an Array would otherwise put quotes around each value.
    void set_debug_format() = delete;
};
template <>
struct std::formatter<leveret::Timestamp> : std::formatter<leveret::Value> {};
template <>
struct std::formatter<leveret::Decimal> : std::formatter<leveret::Value> {};
