// The values that leveret::Client sends: messages, their properties, and field tables.
#pragma once

#include <concepts>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace leveret {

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
    /// This is the message's time to live in milliseconds, as a decimal number.
    std::string expiration = {};
    std::string message_id = {};
    std::optional<Timestamp> timestamp = {};
    std::string type = {};
    std::string user_id = {};
    std::string app_id = {};

    bool operator==(const Properties&) const = default;
};

struct Message {
    /// The default exchange routes to the queue that the routing key names.
    std::string exchange = {};
    std::string routing_key = {};
    std::string body = {};
    Properties properties = {};
    /// It is an error if no queue gets the message.
    bool mandatory = true;
};

}  // namespace leveret
