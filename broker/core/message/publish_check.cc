#include "broker/core/message/publish_check.h"

#include "broker/core/message/expiration.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

amqp::AmqpError refused(Bytes text) {
    return {
        amqp::ReplyCode::precondition_failed,
        std::move(text),
        amqp::BasicPublish::kClassId,
        amqp::BasicPublish::kMethodId};
}

amqp::AmqpError unknown_mode(const amqp::PropertiesScan& scan) {
    return refused(
        fmt::format("invalid message: {{delivery_mode_unknown,{}}}", scan.delivery_mode));
}

}  // namespace

amqp::AmqpResult<void> check_each_property(
    const amqp::PropertiesScan& scan, ByteView user, bool impersonator, bool any_delivery_mode) {
    if (scan.has(amqp::property::kUserId) && scan.user_id != user && !impersonator) {
        return refused(fmt::format(
            "user_id property set to '{}' but authenticated user was '{}'", scan.user_id, user));
    }
    const bool is_known_mode =
        !scan.has(amqp::property::kDeliveryMode) || scan.delivery_mode == 1 || scan.persistent();
    if (!is_known_mode && !any_delivery_mode) return unknown_mode(scan);
    if (scan.has(amqp::property::kExpiration)) {
        const auto parsed = parse_expiration(scan.expiration);
        if (const Bytes* const wrong = std::get_if<Bytes>(&parsed)) {
            return refused(fmt::format("invalid expiration '{}': {}", scan.expiration, *wrong));
        }
    }
    return {};
}

std::optional<Bytes> with_normalized_headers(ByteView properties) {
    const amqp::Properties view(properties);
    const amqp::TableView headers(view.headers().value_or(ByteView()));
    std::optional<ByteView> last;
    bool is_normal = true;
    for (const auto& [name, value] : headers) {
        is_normal = (!last || *last < name) && value.tag != 'L';
        if (!is_normal) break;
        last = name;
    }
    if (is_normal) return std::nullopt;
    const amqp::Table sorted = amqp::sorted_by_name(headers);
    amqp::Table out;
    ByteView previous;
    for (const auto& [name, value] : sorted.view()) {
        if (out.empty() || previous != name)
            out.add_value(name, {value.tag == 'L' ? 'l' : value.tag, value.raw});
        previous = name;
    }
    return amqp::PropertiesBuilder(view).set_headers(out).build();
}

amqp::BasicReturn refused_publish(Bytes exchange, Bytes routing_key, amqp::AmqpError fault) {
    amqp::BasicReturn out;
    out.reply_code = static_cast<std::uint16_t>(fault.code);
    out.reply_text = std::move(fault.text);
    out.exchange = std::move(exchange);
    out.routing_key = std::move(routing_key);
    return out;
}

}  // namespace lvt::broker
