#include "broker/core/message/publish_check.h"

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

amqp::AmqpResult<void> check_each_property(const amqp::PropertiesScan& scan, const Sender& sender) {
    if (scan.has(amqp::property::kUserId) && scan.user_id != sender.user &&
        !sender.is_impersonator) {
        return refused(fmt::format(
            "user_id property set to '{}' but authenticated user was '{}'",
            scan.user_id,
            sender.user));
    }
    const bool is_known_mode =
        !scan.has(amqp::property::kDeliveryMode) || scan.delivery_mode == 1 || scan.persistent();
    if (!is_known_mode && !sender.compatibility.accepts_any_delivery_mode)
        return unknown_mode(scan);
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

amqp::AmqpResult<MessagePtr> build_checked(
    MessagePool& pool, const Sender& sender, const MessageHead& head, ByteView body) {
    MessagePtr message;
    auto checked = build_checked(sender, head, body.size(), [&](const MessageParts& parts) {
        message = MessageBuilder::build(pool, parts, body);
    });
    if (checked.has_error()) return std::move(checked).error();
    return message;
}

}  // namespace lvt::broker
