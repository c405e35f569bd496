#include "broker/core/methods/tracer.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/peers.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/remote/outbox.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker {

namespace {

constexpr ByteView kTraceExchange = "amq.rabbitmq.trace";
/// Octets on their way to one node. Publishers are held back earlier; what is delivered to fast consumers is not, and is left out beyond.
constexpr std::uint64_t kUnansweredBytesMax = 4 * kPeerUnansweredBytesMax;

/// The message's properties as a table, the last first, as RabbitMQ writes them.
amqp::Table described(const Message& message) {
    const amqp::Properties properties(message.properties());
    amqp::Table out;
    const auto text = [&](ShortView name, std::optional<ByteView> value) {
        if (value) out.add_string(name, *value);
    };
    text("cluster_id", properties.cluster_id());
    text("app_id", properties.app_id());
    text("user_id", properties.user_id());
    text("type", properties.type());
    if (const auto timestamp = properties.timestamp()) {
        out.add_long("timestamp", static_cast<std::int64_t>(*timestamp));
    }
    text("message_id", properties.message_id());
    text("expiration", properties.expiration());
    text("reply_to", properties.reply_to());
    text("correlation_id", properties.correlation_id());
    if (const auto priority = properties.priority()) out.add_int("priority", *priority);
    if (const auto mode = properties.delivery_mode()) out.add_int("delivery_mode", *mode);
    if (properties.headers()) out.add_table("headers", headers_as_seen(message));
    text("content_encoding", properties.content_encoding());
    text("content_type", properties.content_type());
    return out;
}

void add_texts(amqp::Table& table, ShortView name, const std::vector<ByteView>& values) {
    Bytes array;
    for (const ByteView value : values) amqp::append_value(array, {'S', value});
    table.add_value(name, {'A', array});
}

amqp::Table about(const Message& message, const std::vector<Bytes>& copies) {
    std::vector<ByteView> keys = {message.routing_key()};
    keys.insert(keys.end(), copies.begin(), copies.end());
    amqp::Table out;
    out.add_string("exchange_name", message.exchange());
    add_texts(out, "routing_keys", keys);
    out.add_table("properties", described(message));
    return out;
}

void add_channel(amqp::Table& table, const ChannelState& channel) {
    table.add_string("vhost", channel.session->vhost->name());
    table.add_string("connection", channel.session->peer);
    table.add_int("channel", channel.id.value());
    table.add_string("user", channel.session->user);
}

}  // namespace

bool Tracer::set(ByteView vhost_name, bool on) {
    VirtualHost* const vhost = core_.topology.find_vhost(vhost_name);
    if (!vhost) return false;
    vhost->tracing = on;
    core_.any_traced = core_.observer != nullptr;
    for (const auto& [name, one] : core_.topology.vhosts())
        core_.any_traced = core_.any_traced || one->tracing;
    return true;
}

void Tracer::on_published(ChannelState& channel, const Message& message, const Route& route) {
    if (core_.observer) core_.observer->on_published(channel, message, route);
    if (!channel.session->vhost->tracing || message.exchange() == kTraceExchange) return;
    amqp::Table headers = about(message, copy_keys(message));
    add_channel(headers, channel);
    std::vector<ByteView> queues;
    for (const Queue* const queue : route.queues) {
        if (!queue->delayed) queues.emplace_back(queue->entry.name);
    }
    for (const QueueEntry* const queue : route.elsewhere) {
        if (!queue->delays_for) queues.emplace_back(queue->name);
    }
    add_texts(headers, "routed_queues", queues);
    trace(channel, "publish." + Bytes(message.exchange()), headers, message.body());
}

void Tracer::on_delivered(
    ChannelState& channel, const Queue& queue, const Message& message, bool redelivered) {
    if (!queue.entry.vhost->tracing || message.exchange() == kTraceExchange) return;
    amqp::Table headers = about(message, copy_keys(message));
    headers.add_int("redelivered", redelivered ? 1 : 0);
    add_channel(headers, channel);
    trace(channel, "deliver." + queue.entry.name, headers, message.body());
}

void Tracer::trace(ChannelState& channel, Bytes key, const amqp::Table& headers, ByteView body) {
    const Bytes properties = amqp::PropertiesBuilder().set_headers(headers).build();
    const MessageParts parts{
        kTraceExchange, ShortView::cut(key), properties, body.size(), 0, false};
    MessagePtr message = MessageBuilder::build(core_.pool, parts, body);
    message.mutable_get()->set_published_at_ms(core_.wall_ms());
    VirtualHost& vhost = *channel.session->vhost;
    Route route;
    vhost.route(vhost.find_exchange(kTraceExchange), *message, route);
    core_.client_work.add_route(route.passed);
    dead_letters_.add_rejected(
        enqueuer_.enqueue(route.queues, MessagePtr(message), Origin::broker));
    std::vector<RemoteNode*> homes;
    for (const QueueEntry* const queue : route.elsewhere) {
        RemoteNode* const home = peers_.reachable_home(*queue);
        if (!home || home->unanswered_bytes > kUnansweredBytesMax) continue;
        if (home->outgoing.queues.empty()) homes.push_back(home);
        home->outgoing.queues.push_back(queue->uid);
    }
    for (RemoteNode* const home : homes) {
        send_publish(*home, message, false);
        note_published(flow_control_, channel, *home);
    }
}

}  // namespace lvt::broker
