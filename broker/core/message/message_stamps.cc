#include "broker/core/message/message_stamps.h"

#include "broker/core/message/message_copy.h"
#include "protocol/amqp/properties.h"
#include "protocol/amqp/table.h"

namespace lvt::broker {

MessagePtr with_stamps(
    MessagePool& pool, const Message& message, const CoreRules& rules, std::int64_t now_ms) {
    using Mode = MessageStamps::Mode;
    constexpr ByteView kTimeHeader = "timestamp_in_ms";
    constexpr ByteView kNodeHeader = "x-routed-by";
    const auto applies = [](Mode mode, bool present) {
        return mode == Mode::overwrite || (mode == Mode::if_absent && !present);
    };

    const amqp::Properties properties(message.properties());
    const amqp::TableView given(properties.headers().value_or(ByteView()));
    const bool sets_time = applies(rules.stamps.timestamp, given.find(kTimeHeader).has_value());
    const bool sets_node = applies(rules.stamps.routing_node, given.find(kNodeHeader).has_value());
    amqp::Table headers;
    for (const auto& [name, value] : given) {
        const bool replaced =
            (sets_time && name == kTimeHeader) || (sets_node && name == kNodeHeader);
        if (!replaced) headers.add_value(name, value);
    }
    if (sets_time) headers.add_long(kTimeHeader, now_ms);
    if (sets_node) headers.add_string(kNodeHeader, rules.node_name);

    amqp::PropertiesBuilder changed(properties);
    changed.set_headers(headers);
    if (applies(rules.stamps.timestamp, properties.has(amqp::property::kTimestamp)))
        changed.set_timestamp(static_cast<std::uint64_t>(now_ms / 1000));
    MessagePtr stamped = with_properties(pool, message, changed.build());
    if (message.hides_bcc()) stamped.mutable_get()->hide_bcc();
    return stamped;
}

}  // namespace lvt::broker
