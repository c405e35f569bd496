// Fields of connections, channels and consumers.
#include "broker/core/api/tls_peer.h"
#include "broker/core/queue/stream_log.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/api/fields.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "broker/metrics/figures.h"

namespace lvt::broker {

namespace json = boost::json;
using Context = ColumnContext;

json::object no_garbage_collection() {
    return {
        {"fullsweep_after", 0},
        {"max_heap_size", 0},
        {"min_bin_vheap_size", 0},
        {"min_heap_size", 0},
        {"minor_gcs", 0}};
}

namespace {

template <class Row>
void put_reductions(json::object& out, const Row&, const Context& c) {
    put_unremembered(out, "reductions", 0, c.stats);
}

/// A column of rabbitmqctl has "" where there is nothing, and the API has null.
template <Bytes TlsPeer::*Member>
constexpr auto kTlsField = [](const SessionState& s) {
    return text_or_null(s.tls ? ByteView(*s.tls.*Member) : ByteView());
};

/// The name that the client gave itself.
void put_name_of_client(json::object& out, const SessionState& s) {
    const auto found = s.client_properties.find("connection_name");
    const auto name = found ? found->string() : std::nullopt;
    if (name) out["user_provided_name"] = json_text(*name);
}

void put_provided_name(json::object& out, const SessionState& s, const Context&) {
    put_name_of_client(out, s);
}

/// A guest's is that of its client.
json::value node_of(const SessionState& s, const Context& c) {
    return s.origin_node ? json_text(*s.origin_node) : json::string(c.pids.node);
}

json::object connection_details(const SessionState& s) {
    const HostAndPort peer(s.peer);
    return {
        {"name", json_text(connection_name(s))},
        {"peer_host", json_text(peer.host)},
        {"peer_port", peer.port}};
}

constexpr Field<SessionState> kConnectionFields[] = {
    {"name"},
    {"node", [](auto&, auto& c) { return c.pids.node; }},
    {"type", [](auto&) { return "network"; }},
    {"state"},
    {"user"},
    {"user_who_performed_action", [](auto& s) { return json_text(s.user); }},
    {"user_provided_name", put_provided_name},
    {"vhost"},
    {"protocol",
     [](json::object& out, const SessionState& s, const Context&) {
         out["protocol"] = s.protocol;
     }},
    {"auth_mechanism"},
    {"host"},
    {"port"},
    {"peer_host"},
    {"peer_port"},
    {"ssl"},
    {"ssl_protocol", kTlsField<&TlsPeer::protocol>},
    {"ssl_key_exchange", kTlsField<&TlsPeer::key_exchange>},
    {"ssl_cipher", kTlsField<&TlsPeer::cipher>},
    {"ssl_hash", kTlsField<&TlsPeer::hash>},
    {"peer_cert_subject", kTlsField<&TlsPeer::subject>},
    {"peer_cert_issuer", kTlsField<&TlsPeer::issuer>},
    {"peer_cert_validity", kTlsField<&TlsPeer::validity>},
    {"channels"},
    {"consumers",
     [](json::object& out, const SessionState& s, const Context&) {
         std::size_t count = 0;
         for (const auto& [id, channel] : s.channels) {
             count += figures::channel_consumers(*channel);
             if (!channel->remote) continue;
             for (const RemoteConsumer& one : channel->remote->consumers)
                 count += one.peer || one.again;
         }
         out["consumers"] = count;
     }},
    {"channel_max"},
    {"frame_max"},
    {"timeout"},
    {"client_properties", [](auto& s) { return json_of(s.client_properties); }},
    {"connected_at"},
    {"recv_oct recv_oct_details send_oct send_oct_details",
     [](json::object& out, const SessionState& s, const Context& c) {
         add_stats(out, stats_of(s), c.stats.now, c.stats.octets);
     }},
    {"recv_cnt"},
    {"send_cnt"},
    {"send_pend"},
    {"reductions reductions_details", put_reductions<SessionState>},
    {"garbage_collection", [](auto&) { return no_garbage_collection(); }},
};

constexpr Field<ChannelState> kChannelFields[] = {
    {"name"},
    {"number"},
    {"node", [](auto&, auto& c) { return c.pids.node; }},
    {"state", [](auto&) { return "running"; }},
    {"user"},
    {"user_who_performed_action", [](auto& ch) { return json_text(ch.session->user); }},
    {"vhost"},
    {"connection_details", [](auto& ch) { return connection_details(*ch.session); }},
    {"message_stats",
     [](auto& ch, auto& c) { return stats_object(stats_of(ch), c.stats.now, c.stats.messages); }},
    {"transactional"},
    {"confirm"},
    {"consumer_count"},
    {"messages_unacknowledged"},
    {"messages_uncommitted"},
    {"messages_unconfirmed"},
    {"acks_uncommitted"},
    {"prefetch_count"},
    {"global_prefetch_count"},
    {"pending_raft_commands", [](auto&) { return 0; }},
    {"reductions reductions_details", put_reductions<ChannelState>},
    {"garbage_collection", [](auto&) { return no_garbage_collection(); }},
};

constexpr Field<ConsumerRow> kConsumerFields[] = {
    {"consumer_tag"},
    {"queue",
     [](auto& r) {
         return json::object{
             {"name", json_text(r.queue.name)}, {"vhost", json_text(r.queue.vhost->name())}};
     }},
    {"channel_details",
     [](json::object& out, const ConsumerRow& r, const Context& c) {
         const ChannelState& channel = *r.consumer.channel;
         json::object details = connection_details(*channel.session);
         details["connection_name"] = json_text(connection_name(*channel.session));
         details["name"] = json_text(channel_name(channel));
         details["node"] = node_of(*channel.session, c);
         details["number"] = channel.id.value();
         details["user"] = json_text(channel.session->user);
         put_name_of_client(details, *channel.session);
         out["channel_details"] = std::move(details);
     }},
    {"ack_required"},
    {"exclusive", [](auto& r) { return r.consumer.exclusive; }},
    {"prefetch_count"},
    {"active"},
    {"activity_status"},
    // The unit is milliseconds, and 0 means that there is no timeout.
    {"consumer_timeout",
     [](json::object& out, const ConsumerRow& r, const Context&) {
         const QueueSettings& settings = r.queue.settings;
         out["consumer_timeout"] =
             settings.consumer_timeout_ms.value_or(settings.default_consumer_timeout_ms);
     }},
    {"arguments", [](auto& r) { return json_of(r.consumer.arguments); }},
    // RabbitMQ has no like of these.
    {"messages_unacknowledged", [](auto& r) { return r.consumer.unacked.count(); }},
    {"offset offset_lag",
     [](json::object& out, const ConsumerRow& r, const Context&) {
         const StreamLog* const log = contents_of(r.queue).stream.get();
         if (!log || !r.consumer.cursor) return;
         out["offset"] = r.consumer.cursor->offset(*log);
         out["offset_lag"] = r.consumer.cursor->lag(*log);
     }},
    // How long it has had the oldest of them.
    {"unacknowledged_ms",
     [](auto& r, auto& c) { return figures::oldest_age(r.consumer.unacked, c.elapsed).count(); }},
};

}  // namespace

template <>
std::span<const Field<SessionState>> fields() {
    return kConnectionFields;
}
template <>
std::span<const Field<ChannelState>> fields() {
    return kChannelFields;
}
template <>
std::span<const Field<ConsumerRow>> fields() {
    return kConsumerFields;
}

}  // namespace lvt::broker
