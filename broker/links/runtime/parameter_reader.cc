#include "broker/links/runtime/parameter_reader.h"

#include "broker/core/api/json_table.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

ParameterReader::ParameterReader(const json::value& value, Bytes name)
    : object_(value.if_object()), name_(std::move(name)) {
    if (!object_) refuse(fmt::format("the value of {} must be a JSON object", name_));
}

const json::value* ParameterReader::find(ByteView key) {
    known_.emplace(key);
    return object_ ? object_->if_contains(key) : nullptr;
}

void ParameterReader::refuse(const std::string& reason) {
    check_.fault += (check_.fault.empty() ? "" : "\n") + reason;
}

void ParameterReader::refuse_value(ByteView key, ByteView expected) {
    const json::value* const value = find(key);
    const std::string text = value ? json::serialize(*value) : "missing";
    // A misplaced URI would show its password.
    const bool may_be_secret = text.find("://") != std::string::npos;
    refuse(
        fmt::format(
            "{} should be {}, actually was {}",
            key,
            expected,
            may_be_secret                 ? "a URI"
            : value && value->is_string() ? "<<" + text + ">>"
                                          : text));
}

void ParameterReader::on_wrong(ByteView key, json::kind expected, std::uint64_t max) {
    if (expected == json::kind::bool_) return refuse_value(key, "a boolean");
    if (expected == json::kind::string) return refuse_value(key, "a string of at most 255 bytes");
    refuse_value(
        key, find(key)->is_number() ? fmt::format("an integer from 0 to {}", max) : "a number");
}

std::optional<Bytes> ParameterReader::text(ByteView key) {
    std::optional<Bytes> value = JsonReader::text(key);
    if (!value || value->size() <= 255) return value;
    on_wrong(key, json::kind::string, 0);
    return std::nullopt;
}

std::size_t ParameterReader::choice(ByteView key, std::initializer_list<ByteView> words) {
    const json::value* const value = find(key);
    if (!value) return 0;
    const ByteView word = value->is_string() ? ByteView(value->get_string()) : ByteView();
    const auto* const found = std::ranges::find(words, word);
    if (found != words.end()) return static_cast<std::size_t>(found - words.begin());
    refuse_value(key, fmt::format("one of [{}]", fmt::join(words.begin(), words.end(), ",")));
    return 0;
}

amqp::Table ParameterReader::table(ByteView key) {
    const json::value* const value = find(key);
    // RabbitMQ exports an empty table as an empty list.
    if (!value || (value->is_array() && value->get_array().empty())) return {};
    Result<amqp::Table> table = table_of(*value);
    if (table.has_value()) return std::move(*table);
    refuse(fmt::format("{}: {}", key, table.error().message));
    return {};
}

std::vector<LinkUri> ParameterReader::uris(ByteView key, ByteView default_vhost) {
    std::vector<LinkUri> uris;
    const json::value* const value = find(key);
    if (!value) {
        if (object_) refuse(fmt::format("Key \"{}\" not found in {}", key, name_));
        return uris;
    }
    constexpr std::size_t kUrisMax = 1000;
    if (value->is_array() && value->get_array().size() > kUrisMax) {
        refuse(fmt::format("\"{}\" has more than {} URIs", key, kUrisMax));
        return uris;
    }
    const json::array texts = value->is_array() ? value->get_array() : json::array(1, *value);
    if (texts.empty()) refuse_value(key, "a URI or a list of URIs");
    for (const json::value& text : texts) {
        Result<LinkUri> uri = text.is_string() ? parse_link_uri(text.get_string())
                                               : Error{ErrorKind::invalid, "it must be a string"};
        if (uri.has_error()) {
            refuse(fmt::format("\"{}\" not a valid URI: {}", key, uri.error().message));
            continue;
        }
        if (!uri->has_vhost) uri->url.virtual_host = default_vhost;
        check_.uris.push_back(*uri);
        uris.push_back(std::move(*uri));
    }
    return uris;
}

AckMode ParameterReader::ack_mode() {
    return static_cast<AckMode>(choice("ack-mode", {"on-confirm", "on-publish", "no-ack"}));
}

Milliseconds ParameterReader::reconnect_delay() {
    const json::value* const value = find("reconnect-delay");
    if (value && value->is_double() && value->get_double() > 0 && value->get_double() < 1e9)
        return Milliseconds(std::max(static_cast<std::int64_t>(value->get_double() * 1000), 1L));
    return std::chrono::seconds(number("reconnect-delay").value_or(5));
}

ParameterCheck ParameterReader::finish() {
    if (!object_) return std::move(check_);
    std::vector<std::string> unknown;
    for (const auto& field : *object_) {
        if (known_.contains(ByteView(field.key()))) continue;
        // Only numbers are quoted, because a misspelt key may hold a password.
        unknown.push_back(
            fmt::format(
                "{{<<\"{}\">>,{}}}",
                ByteView(field.key()),
                field.value().is_number() ? json::serialize(field.value()) : "..."));
    }
    if (!unknown.empty())
        refuse(fmt::format("Unrecognised terms [{}] in {}", fmt::join(unknown, ","), name_));
    return std::move(check_);
}

}  // namespace lvt::broker
