#include "broker/management/json/peeked_message.h"

#include "broker/management/json/json_values.h"
#include "broker/management/json/message_json.h"

#include <boost/json/object.hpp>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr std::string_view kPeekedProperties[] = {
    "cluster_id",
    "app_id",
    "user_id",
    "type",
    "timestamp",
    "message_id",
    "expiration",
    "reply_to",
    "correlation_id",
    "priority",
    "delivery_mode",
    "content_encoding",
    "content_type"};
constexpr std::size_t kPeekedBytes = 64;
constexpr std::string_view kPeekedCountHeader = "x-delivery-count";

}  // namespace

json::array peeked_fields(const MessagePreview& seen) {
    json::array out;
    const auto add = [&](std::string_view key, json::value value) {
        out.push_back(json::array{json::value(key), std::move(value)});
    };
    const Message& message = *seen.message;
    const json::value all = json_of_properties(amqp::Properties(message.properties()));
    const json::object none;
    const json::object& properties = all.is_object() ? all.get_object() : none;
    for (const std::string_view name : kPeekedProperties)
        if (const json::value* const value = properties.if_contains(name)) add(name, *value);
    add("routing_keys", json::array{json_text(message.routing_key())});
    add("exchange", json_text(message.exchange()));
    add("payload (max 64 bytes)", json_text(message.body().substr(0, kPeekedBytes)));
    const json::value* const headers = properties.if_contains("headers");
    if (headers && headers->is_object()) {
        for (const auto& [name, value] : headers->get_object())
            if (name != kPeekedCountHeader) add("header." + std::string(name), value);
    }
    add("header." + std::string(kPeekedCountHeader), seen.delivery_count);
    return out;
}

}  // namespace lvt::broker
