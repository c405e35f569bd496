#include "broker/testkit/event.h"

#include "broker/management/json/json_values.h"
#include "broker/management/json/message_json.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/base64.h"
#include "protocol/base/utf8.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::testkit {

namespace json = boost::json;

void put_message(json::object& out, const broker::Message& message) {
    const json::value properties =
        broker::json_of_properties(amqp::Properties(message.properties()));
    out["properties"] = properties.is_object() ? properties.get_object() : json::object();
    const bool is_text = is_utf8(message.body());
    out["body"] = is_text ? Bytes(message.body()) : base64_encoded(message.body());
    out["body_encoding"] = is_text ? "string" : "base64";
}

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
    if (message) put_message(out, *message);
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

}  // namespace lvt::testkit
