#include "broker/core/methods/table_writes.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/table_runs.h"
#include "broker/core/methods/publishing.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/replication/shard_placement.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker {

namespace {

/// Returns the message with its owner's prefix before the key, or null if the owner is deleted.
MessagePtr with_owner(MessagePool& pool, const VirtualHost& vhost, const Message& message) {
    amqp::PropertiesBuilder properties{amqp::Properties(message.properties())};
    const QueueEntry* const owner =
        vhost.find_queue(amqp::Properties(message.properties()).reply_to().value_or(""));
    if (!owner) return {};
    const Bytes key = owner_prefix(owner->uid) + Bytes(message.routing_key());
    properties.clear(amqp::property::kReplyTo);
    const Bytes stored = properties.build();
    const MessageParts parts{
        message.exchange(),
        ShortView::asserted(key),
        stored,
        message.body().size(),
        0,
        true,
        message.expiration_ms()};
    return MessageBuilder::build(pool, parts, message.body());
}

}  // namespace

bool TableWrites::admit(ChannelState& channel, WriteTable& command) {
    // No alarm delays a session's state, which must share a commit with the publish before it.
    if (command.is_for_will || command.message->exchange() == ByteView(kSessionTable)) return true;
    // An alarm that has let a publish pass must not block its retained copy.
    if (!core_.alarm.any()) flow_control_.check_resources(*channel.session, command);
    return !flow_control_.holds_back(channel, command);
}

void TableWrites::perform(ChannelState& channel, WriteTable& command) {
    if (!admit(channel, command)) return;
    const auto reply = [&](bool accepted) {
        if (command.publish_seqno == 0) return;
        if (!accepted) return nack_publish(core_, channel, command.publish_seqno);
        confirm_publish(core_, channel, command.publish_seqno, false);
    };
    if (command.depends_on > 0 && channel.last_nacked >= command.publish_seqno - command.depends_on)
        return reply(false);
    const VirtualHost& vhost = *channel.session->vhost;
    const ByteView name = command.message->exchange();
    const bool has_owner = name == ByteView(kSessionTable) &&
                           !command.message->routing_key().starts_with(kWillKeyPrefix);
    if (has_owner && command.message->routing_key().size() > kSessionKeyMax) return reply(false);
    QueueEntry* table = vhost.find_queue(name);
    if (!table) {
        if (command.message->body().empty()) return reply(true);
        if (!create_table(channel, command)) return;
        table = vhost.find_queue(name);
    }
    Route route;
    route.add(*table);
    if (leader_wait_.must_wait(channel, route))
        return leader_wait_.wait_with_publish(channel, std::move(command), route);
    if (has_owner) command.message = with_owner(core_.pool, vhost, *command.message);
    if (!command.message) return reply(true);
    command.message.mutable_get()->keep();
    command.message.mutable_get()->set_published_at_ms(core_.wall_ms());
    publishing_.enqueue_routed(route, channel, command, nullptr);
}

bool TableWrites::create_table(ChannelState& channel, WriteTable& command) {
    PutQueue put;
    put.vhost = channel.session->vhost->name();
    put.name = command.message->exchange();
    put.durable = true;
    // A quorum queue is replicated with every setting of `replicate` but `none`.
    put.arguments.add_string("x-queue-type", "quorum");
    put.home = placement_for(core_, put);
    const Done made = changes_.make<amqp::BasicPublish>(
        channel, std::move(put), [](ChannelState&) { return Done(); });
    ASSERT(made.has_value());
    if (!core_.clustered()) return true;
    channel.deferred.push_front(std::move(command));
    return false;
}

}  // namespace lvt::broker
