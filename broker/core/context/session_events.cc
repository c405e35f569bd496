#include "broker/core/context/session_events.h"

#include "broker/auth/token_text.h"

#include <fmt/format.h>

#include <charconv>

namespace lvt::broker {

namespace {

Bytes connection_name_in_events(ByteView peer, ByteView local) {
    return fmt::format("{} -> {}", peer, local);
}

Bytes channel_name_in_events(const ChannelState& channel) {
    const SessionState& session = *channel.session;
    return fmt::format(
        "{} ({})", connection_name_in_events(session.peer, session.local), channel.id.value());
}

/// Adds "HOST:PORT" as the two headers PREFIXhost and PREFIXport.
void add_event_address(amqp::Table& headers, const Bytes& prefix, ByteView address) {
    const std::size_t colon = address.rfind(':');
    if (colon == ByteView::npos) return;
    std::int64_t port = 0;
    std::from_chars(address.data() + colon + 1, address.data() + address.size(), port);
    headers.add_string(ShortView::asserted(prefix + "host"), address.substr(0, colon))
        .add_long(ShortView::asserted(prefix + "port"), port);
}

}  // namespace

void log_login_event(EventLog& log, const LoginRequest& request, ByteView refusal) {
    if (request.internal || !log.is_wanted()) return;
    // The name comes from an unauthenticated client, and can be as long as a frame.
    constexpr std::size_t kNameBytesMax = 255;
    const ByteView user = loggable_user(request.user).substr(0, kNameBytesMax);
    amqp::Table& headers = log.add(
        refusal.empty() ? "user.authentication.success" : "user.authentication.failure", user);
    headers.add_string("name", user)
        .add_string("auth_mechanism", request.mechanism)
        .add_string("connection_name", connection_name_in_events(request.peer, request.local))
        .add_string("connection_type", "network")
        .add_string("protocol", request.protocol);
    add_event_address(headers, "", request.local);
    add_event_address(headers, "peer_", request.peer);
    if (!refusal.empty()) headers.add_string("error", refusal);
}

void log_connection_event(EventLog& log, const SessionState& session, bool created) {
    if (session.internal || !log.is_wanted()) return;
    amqp::Table& headers =
        log.add(created ? "connection.created" : "connection.closed", session.user);
    headers.add_string("name", connection_name_in_events(session.peer, session.local))
        .add_string("vhost", session.vhost->name())
        .add_string("user", session.user)
        .add_string("type", "network")
        .add_string("protocol", session.protocol)
        .add_string("auth_mechanism", session.mechanism)
        .add_bool("ssl", session.tls != nullptr)
        .add_long("channel_max", session.channel_max)
        .add_long("frame_max", session.frame_max)
        .add_long("timeout", session.heartbeat_s)
        .add_long("connected_at", session.connected_at.count())
        .add_table("client_properties", session.client_properties);
    add_event_address(headers, "", session.local);
    add_event_address(headers, "peer_", session.peer);
    if (const auto name = session.client_properties.find("connection_name"))
        headers.add_value("user_provided_name", *name);
}

void log_channel_event(EventLog& log, const ChannelState& channel, bool created) {
    const SessionState& session = *channel.session;
    if (session.internal || !log.is_wanted()) return;
    amqp::Table& headers = log.add(created ? "channel.created" : "channel.closed", session.user);
    headers.add_string("name", channel_name_in_events(channel))
        .add_string("vhost", session.vhost->name())
        .add_string("user", session.user)
        .add_string("connection", connection_name_in_events(session.peer, session.local))
        .add_long("number", channel.id.value());
    if (created) return;
    std::int64_t consumers = 0;
    for (const auto& consumer : channel.consumers) consumers += consumer && consumer->queue ? 1 : 0;
    headers.add_long("consumer_count", consumers);
}

void log_consumer_event(EventLog& log, const Consumer& consumer, bool created) {
    if (!log.is_wanted()) return;
    const QueueEntry& queue = consumer.queue->entry;
    log.add(created ? "consumer.created" : "consumer.deleted", consumer.channel->session->user)
        .add_string("consumer_tag", consumer.tag)
        .add_string("queue", queue.name)
        .add_string("vhost", queue.vhost->name())
        .add_string("channel", channel_name_in_events(*consumer.channel))
        .add_bool("exclusive", consumer.exclusive)
        .add_bool("ack_required", !consumer.no_ack)
        .add_long("prefetch_count", static_cast<std::int64_t>(consumer.prefetch.limit))
        .add_table("arguments", consumer.arguments);
}

}  // namespace lvt::broker
