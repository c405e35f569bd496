#include "broker/links/federation/upstream.h"

#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace lvt::broker {
namespace {

/// Queues accept at most ten years in `x-expires` and `x-message-ttl`.
constexpr std::uint64_t kQueueTimeMaxMs = 315'360'000'000;

amqp::Table read_link_queue(ParameterReader& reader) {
    amqp::Table arguments;
    const auto expires = reader.number("expires", kQueueTimeMaxMs);
    if (expires == 0) reader.refuse_value("expires", "a positive number");
    if (expires) arguments.add_long("x-expires", static_cast<std::int64_t>(*expires));
    if (const auto ttl = reader.number("message-ttl", kQueueTimeMaxMs))
        arguments.add_long("x-message-ttl", static_cast<std::int64_t>(*ttl));
    if (const auto mirrors = reader.text("ha-policy"))
        arguments.add_string("x-ha-policy", *mirrors);
    const bool quorum = reader.choice("queue-type", {"classic", "quorum"}) == 1;
    arguments.add_string("x-internal-purpose", "federation")
        .add_string("x-queue-type", quorum ? "quorum" : "classic");
    return arguments;
}

/// Reads the keys that an upstream shares with the entries of a set.
void read_upstream_options(ParameterReader& reader, Upstream& out) {
    out.exchange = reader.text("exchange");
    out.queue = reader.text("queue");
    out.consumer_tag =
        reader.text("consumer-tag").value_or(("federation-link-" + out.name).substr(0, 255));
    out.prefetch =
        static_cast<std::uint16_t>(reader.number("prefetch-count", 0xFFFF).value_or(1000));
    out.reconnect_delay = reader.reconnect_delay();
    // Unlike a shovel, a federation link always reconnects.
    if (out.reconnect_delay.count() == 0) out.reconnect_delay = std::chrono::seconds(1);
    out.ack_mode = reader.ack_mode();
    out.trust_user_id = reader.flag("trust-user-id").value_or(false);
    out.max_hops = static_cast<std::int16_t>(
        reader.number("max-hops", std::numeric_limits<std::int16_t>::max()).value_or(1));
    if (out.max_hops == 0) reader.refuse_value("max-hops", "a positive number");
    out.queue_arguments = read_link_queue(reader);
    out.keeps_resources = reader.choice("resource-cleanup-mode", {"default", "never"}) == 1;
    out.bind_nowait = reader.flag("bind-nowait").value_or(false);
    // A link changes its bindings strictly in order, which is what RabbitMQ's `single` is for.
    reader.choice("channel-use-mode", {"multiple", "single"});
}

}  // namespace

ParameterCheck read_upstream(
    const VhostParameter& parameter, const boost::json::value& value, Upstream& out) {
    ParameterReader reader(value, parameter.name);
    out.name = parameter.name;
    out.uris = reader.uris("uri", parameter.vhost);
    out.downstream.local = out.downstream.has_vhost = true;
    out.downstream.url.virtual_host = parameter.vhost;
    out.downstream.shown = "amqp://";
    read_upstream_options(reader, out);
    ParameterCheck check = reader.finish();
    check.reads_events =
        out.exchange == kEventExchange && std::ranges::any_of(out.uris, &LinkUri::is_direct);
    return check;
}

ParameterCheck check_upstream_set(
    const VhostParameter& parameter, const boost::json::value& value) {
    ParameterCheck check;
    if (!value.is_array()) {
        check.fault = parameter.name + " should be a list of upstreams";
        return check;
    }
    for (const boost::json::value& entry : value.get_array()) {
        ParameterReader reader(entry, parameter.name);
        if (!reader.find("upstream"))
            reader.refuse(fmt::format("Key \"upstream\" not found in {}", parameter.name));
        Upstream upstream;
        upstream.name = reader.text("upstream").value_or("");
        read_upstream_options(reader, upstream);
        check.fault = reader.finish().fault;
        // The upstream's URI may change later.
        check.reads_events |= upstream.exchange == kEventExchange;
        if (!check.fault.empty()) break;
    }
    return check;
}

Bytes FederationTarget::connection_name() const {
    return fmt::format("Federation link (upstream: {}, policy: {})", upstream->name, policy);
}

BridgeOptions FederationTarget::bridge_options() const {
    BridgeOptions options;
    options.name = connection_name();
    options.source_uris = upstream->uris;
    options.destination_uris = {upstream->downstream};
    options.reconnect_delay = upstream->reconnect_delay;
    options.transfer.ack_mode = upstream->ack_mode;
    options.transfer.prefetch = upstream->prefetch;
    return options;
}

}  // namespace lvt::broker
