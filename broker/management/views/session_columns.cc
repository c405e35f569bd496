// Columns of connections, channels and consumers.
#include "broker/core/api/tls_peer.h"
#include "broker/core/queue/stream_log.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/listing_columns.h"
#include "broker/metrics/figures.h"

#include <fmt/format.h>

#include <charconv>

namespace lvt::broker {

HostAndPort::HostAndPort(ByteView text) {
    const std::size_t colon = text.rfind(':');
    host = text.substr(0, colon);
    if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
    if (colon == ByteView::npos) return;
    const ByteView digits = text.substr(colon + 1);
    std::from_chars(digits.data(), digits.data() + digits.size(), port);
}

std::string connection_name(const SessionState& session) {
    return fmt::format("{} -> {}", session.peer, session.local);
}

std::string channel_name(const ChannelState& channel) {
    return fmt::format("{} ({})", connection_name(*channel.session), channel.id.value());
}

namespace {

namespace json = boost::json;
using Context = ColumnContext;

/// RabbitMQ's words. "blocking": there is an alarm, but it has not published since; "flow": it is not read, the disk is behind.
json::value state(const SessionState& session, const Context& context) {
    if (session.closing) return "closing";
    if (session.blocked) return "blocked";
    if (context.alarm) return "blocking";
    return session.is_throttled(broker::ThrottleReason::backlog) ? "flow" : "running";
}

template <Bytes TlsPeer::*kMember>
json::value of_tls(const SessionState& session, const Context&) {
    return session.tls ? json_text(*session.tls.*kMember) : json::value("");
}

constexpr Column<SessionState> kConnectionColumns[] = {
    {"pid", [](auto& s, auto& c) { return c.pids.of(s); }},
    {"name", [](auto& s) { return json_text(connection_name(s)); }},
    {"port", [](auto& s) { return HostAndPort(s.local).port; }},
    {"host", [](auto& s) { return json_text(HostAndPort(s.local).host); }},
    {"peer_port", [](auto& s) { return HostAndPort(s.peer).port; }},
    {"peer_host", [](auto& s) { return json_text(HostAndPort(s.peer).host); }},
    {"ssl", [](auto& s) { return s.tls != nullptr; }},
    {"ssl_protocol", of_tls<&TlsPeer::protocol>},
    {"ssl_key_exchange", of_tls<&TlsPeer::key_exchange>},
    {"ssl_cipher", of_tls<&TlsPeer::cipher>},
    {"ssl_hash", of_tls<&TlsPeer::hash>},
    {"peer_cert_subject", of_tls<&TlsPeer::subject>},
    {"peer_cert_issuer", of_tls<&TlsPeer::issuer>},
    {"peer_cert_validity", of_tls<&TlsPeer::validity>},
    {"state", state},
    {"channels", [](auto& s) { return s.channels.size(); }},
    {"protocol",
     [](const SessionState& s, const Context&) -> json::value {
         if (s.protocol != kAmqpProtocol) return json_text(s.protocol);
         return json::array{0, 9, 1};
     }},
    {"auth_mechanism", [](auto& s) { return json_text(s.mechanism); }},
    {"user", [](auto& s) { return json_text(s.user); }},
    {"vhost", [](auto& s) { return json_text(s.vhost->name()); }},
    {"timeout", [](auto& s) { return s.heartbeat_s; }},
    {"frame_max", [](auto& s) { return s.frame_max; }},
    {"channel_max", [](auto& s) { return s.channel_max; }},
    {"client_properties", [](auto& s) { return json_table(s.client_properties); }},
    {"recv_oct", kFigure<figures::traffic<&ConnectionStats::recv_oct>>},
    {"recv_cnt", kFigure<figures::traffic<&ConnectionStats::recv_cnt>>},
    {"send_oct", kFigure<figures::traffic<&ConnectionStats::send_oct>>},
    {"send_cnt", kFigure<figures::traffic<&ConnectionStats::send_cnt>>},
    {"send_pend", kFigure<figures::traffic<&ConnectionStats::send_pend>>},
    {"connected_at", [](auto& s) { return s.connected_at.count(); }},
};

constexpr Column<ChannelState> kChannelColumns[] = {
    {"pid", [](auto& ch, auto& c) { return c.pids.of(ch); }},
    {"connection", [](auto& ch, auto& c) { return c.pids.of(*ch.session); }},
    {"name", [](auto& ch) { return json_text(channel_name(ch)); }},
    {"number", [](auto& ch) { return ch.id.value(); }},
    {"user", [](auto& ch) { return json_text(ch.session->user); }},
    {"vhost", [](auto& ch) { return json_text(ch.session->vhost->name()); }},
    {"transactional", [](auto& ch) { return ch.mode == ChannelMode::transaction; }},
    {"confirm", [](auto& ch) { return ch.mode == ChannelMode::confirm; }},
    {"consumer_count", kFigure<figures::channel_consumers>},
    {"messages_unacknowledged", kFigure<figures::channel_unacked>},
    {"messages_uncommitted", [](auto& ch) { return ch.transaction.publishes.size(); }},
    {"acks_uncommitted", kFigure<figures::uncommitted_settles>},
    {"messages_unconfirmed",
     [](const ChannelState& ch, const Context& c) -> json::value {
         const auto found = c.unconfirmed.find(ch.incarnation);
         return found == c.unconfirmed.end() ? 0 : found->second;
     }},
    {"prefetch_count", [](auto& ch) { return ch.prefetch; }},
    {"global_prefetch_count", [](auto& ch) { return ch.credit.limit; }},
};

constexpr Column<ConsumerRow> kConsumerColumns[] = {
    {"queue_name", [](auto& r) { return json_text(r.queue.name); }},
    {"channel_pid", [](auto& r, auto& c) { return c.pids.of(*r.consumer.channel); }},
    {"consumer_tag", [](auto& r) { return json_text(r.consumer.tag); }},
    {"ack_required", [](auto& r) { return !r.consumer.no_ack; }},
    {"prefetch_count", [](auto& r) { return r.consumer.prefetch.limit; }},
    {"active", [](auto& r) { return ConsumerRound::is_active(r.consumer); }},
    {"activity_status",
     [](const ConsumerRow& r, const Context&) -> json::value {
         if (!r.queue.settings.single_active_consumer) return "up";
         return ConsumerRound::is_active(r.consumer) ? "single_active" : "waiting";
     }},
    {"arguments", [](auto& r) { return json_table(r.consumer.arguments); }},
    {"offset",
     [](auto& r) {
         const StreamLog* const log = contents_of(r.queue).stream.get();
         return log && r.consumer.cursor ? json::value(r.consumer.cursor->offset(*log))
                                         : json::string();
     }},
    {"offset_lag",
     [](const ConsumerRow& r, const Context&) -> json::value {
         const StreamLog* const log = contents_of(r.queue).stream.get();
         if (!log || !r.consumer.cursor) return "";
         return r.consumer.cursor->lag(*log);
     }},
};

}  // namespace

template <>
std::span<const Column<SessionState>> columns() {
    return kConnectionColumns;
}
template <>
std::span<const Column<ChannelState>> columns() {
    return kChannelColumns;
}
template <>
std::span<const Column<ConsumerRow>> columns() {
    return kConsumerColumns;
}

}  // namespace lvt::broker
