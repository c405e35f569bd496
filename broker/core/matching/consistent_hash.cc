#include "broker/core/matching/consistent_hash.h"

#include "broker/core/matching/argument_text.h"
#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {

namespace {

/// More makes no difference that anybody could measure.
constexpr double kWeightMax = 1e9;

bool is_integer(ByteView text) {
    if (!text.empty() && (text[0] == '+' || text[0] == '-')) text.remove_prefix(1);
    const auto digit = [](char c) { return c >= '0' && c <= '9'; };
    return !text.empty() && std::all_of(text.begin(), text.end(), digit);
}

amqp::AmqpError hash_refused(Bytes text) {
    return {amqp::ReplyCode::precondition_failed, std::move(text)};
}

}  // namespace

std::optional<HashProperty> parse_hash_property(ByteView name) {
    if (name == "correlation_id") return HashProperty::correlation_id;
    if (name == "message_id") return HashProperty::message_id;
    if (name == "timestamp") return HashProperty::timestamp;
    return std::nullopt;
}

amqp::AmqpResult<void> check_hash_weight(ByteView key) {
    if (!is_integer(key)) {
        return hash_refused(
            fmt::format("The binding key must be an integer: {}", erlang_binary(key)));
    }
    if (hash_weight(key) < 1) return hash_refused("The binding key must be greater than 0");
    return {};
}

double hash_weight(ByteView key) {
    double weight = 0;
    if (key.starts_with('+')) key.remove_prefix(1);
    const auto read = std::from_chars(key.data(), key.data() + key.size(), weight);
    return read.ec == std::errc::result_out_of_range ? kWeightMax : std::min(weight, kWeightMax);
}

std::uint64_t hash_of_message(const amqp::Table& arguments, const Message& message) {
    const amqp::Properties properties(message.properties());
    if (const auto header = arguments.find("hash-header")) {
        const amqp::TableView headers(properties.headers().value_or(ByteView()));
        const auto value = headers.find(header->string().value_or(""));
        return hash_of(value ? erlang_text(*value) : Bytes());
    }
    const auto argument = arguments.find("hash-property");
    const auto property =
        argument ? parse_hash_property(argument->string().value_or("")) : std::nullopt;
    if (!property) return hash_of(message.routing_key());
    switch (*property) {
        case HashProperty::correlation_id:
            return hash_of(properties.correlation_id().value_or(ByteView()));
        case HashProperty::message_id:
            return hash_of(properties.message_id().value_or(ByteView()));
        case HashProperty::timestamp:
            break;
    }
    return hash_of(std::to_string(properties.timestamp().value_or(0)));
}

std::uint64_t hash_of(ByteView bytes) {
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const char c : bytes) {
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    }
    return scramble(hash);
}

}  // namespace lvt::broker
