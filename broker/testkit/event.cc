#include "broker/testkit/event.h"

#include "broker/management/json/json_values.h"
#include "broker/management/json/message_json.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/base64.h"
#include "protocol/base/utf8.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

constexpr std::string_view kEventKinds[] = {
    "publish",     "return", "confirm",   "nack",    "deliver", "ack",  "reject", "expire",
    "dead_letter", "drop",   "delay_end", "declare", "delete",  "bind", "unbind", "purge",
    "consume",     "cancel", "connect",   "close",   "fault",   "node"};
constexpr std::string_view kTextKeys[] = {
    "kind",
    "connection",
    "protocol",
    "vhost",
    "exchange",
    "routing_key",
    "queue",
    "consumer_tag",
    "reason",
    "scope",
    "by",
    "action",
    "body",
    "message_id",
    "correlation_id"};

bool is_among(const json::array& values, const json::value& value) {
    return std::find(values.begin(), values.end(), value) != values.end();
}

std::optional<ByteView> message_part(const broker::Message& message, std::string_view key) {
    if (key == "body") return message.body();
    const amqp::Properties properties(message.properties());
    if (key == "message_id") return properties.message_id();
    return key == "correlation_id" ? properties.correlation_id() : std::nullopt;
}

bool meets(const Event& event, std::string_view key, const json::array& values) {
    if (const json::value* const field = event.fields.if_contains(key))
        return is_among(values, *field);
    if (const auto* const queues = key == "queue" ? event.fields.if_contains("queues") : nullptr) {
        const json::array& names = queues->get_array();
        return std::any_of(names.begin(), names.end(), [&](const json::value& name) {
            return is_among(values, name);
        });
    }
    const auto part = event.message ? message_part(*event.message, key) : std::nullopt;
    return part && std::any_of(values.begin(), values.end(), [&](const json::value& one) {
               return ByteView(one.get_string()) == *part;
           });
}

}  // namespace

Bytes fields_text(const json::object& fields) {
    Bytes out;
    for (const auto& field : fields)
        out += fmt::format(" {}={}", ByteView(field.key()), json::serialize(field.value()));
    return out;
}

bool Event::is_unrouted() const {
    const json::value* const queues = fields.if_contains("queues");
    return queues && queues->get_array().empty() && !fields.contains("delayed");
}

json::object Event::to_json() const {
    json::object out = fields;
    out["number"] = number;
    if (!message) return out;
    const json::value properties =
        broker::json_of_properties(amqp::Properties(message->properties()));
    out["properties"] = properties.is_object() ? properties.get_object() : json::object();
    const bool is_text = is_utf8(message->body());
    out["body"] = is_text ? Bytes(message->body()) : base64_encoded(message->body());
    out["body_encoding"] = is_text ? "string" : "base64";
    return out;
}

Bytes Event::to_text() const {
    constexpr std::size_t body_bytes_max = 60;
    json::object shown;
    for (const auto& field : fields) {
        const std::string_view key = field.key();
        const json::value& value = field.value();
        const bool is_usual = (key == "node" && value == 0) || (key == "vhost" && value == "/") ||
                              (key == "protocol" && value == "amqp") || value == false;
        if (key != "kind" && key != "time_ms" && !is_usual) shown[key] = value;
    }
    if (message) {
        json::string body = broker::json_text(message->body().substr(0, body_bytes_max));
        if (message->body().size() > body_bytes_max) body += "...";
        shown["body"] = std::move(body);
    }
    return fmt::format(
        "#{} {}{}{}",
        number,
        ByteView(fields.at("kind").get_string()),
        fields_text(shown),
        is_unrouted() ? "  <- routed to no queue" : "");
}

EventFilter::EventFilter(Request& request) {
    const auto read = [&](std::string_view key, json::kind kind) {
        if (auto values = request.list(key, kind)) conditions_.emplace_back(key, *values);
    };
    for (const std::string_view key : kTextKeys) read(key, json::kind::string);
    for (const char* const key : {"node", "channel", "code", "fault"}) read(key, json::kind::int64);
    for (const char* const key : {"redelivered", "requeue"}) read(key, json::kind::bool_);
    if (conditions_.empty() || conditions_.front().first != "kind") return;
    for (const json::value& kind : conditions_.front().second) {
        const ByteView name = kind.get_string();
        if (std::ranges::find(kEventKinds, name) != std::end(kEventKinds)) continue;
        request.reject(
            fmt::format("unknown kind '{}'; the kinds are {}", name, fmt::join(kEventKinds, ", ")));
    }
}

bool EventFilter::matches(const Event& event) const {
    return std::ranges::all_of(
        conditions_, [&](const auto& one) { return meets(event, one.first, one.second); });
}

Bytes EventFilter::to_text() const {
    json::object shown;
    for (const auto& [key, values] : conditions_)
        shown[key] = values.size() == 1 ? values.front() : json::value(values);
    return shown.empty() ? Bytes(" any fields") : fields_text(shown);
}

}  // namespace lvt::testkit
