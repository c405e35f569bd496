// Upstream: the value of a parameter of the component federation-upstream.
#pragma once

#include "broker/core/topology/vhost_parameter.h"
#include "broker/links/runtime/bridge.h"
#include "broker/links/runtime/parameter_reader.h"

namespace lvt::broker {

inline constexpr ByteView kFederationKind = "federation";
inline constexpr ByteView kUpstreamSetComponent = "federation-upstream-set";

struct Upstream {
    Bytes name;
    std::vector<LinkUri> uris;
    /// This is the link's end at this broker.
    LinkUri downstream;
    // If one of these two is missing, the downstream's name applies.
    std::optional<Bytes> exchange;
    std::optional<Bytes> queue;
    Bytes consumer_tag;
    std::uint16_t prefetch = 0;
    Milliseconds reconnect_delay{0};
    AckMode ack_mode = AckMode::on_confirm;
    bool trust_user_id = false;

    // The remaining fields concern only federated exchanges.
    std::int16_t max_hops = 1;
    /// The link declares its queue at the upstream with these.
    amqp::Table queue_arguments;
    bool keeps_resources = false;
    bool bind_nowait = false;
};

/// Reads and validates the value of `parameter`. `out` is usable only if there is no fault.
[[nodiscard]] ParameterCheck read_upstream(
    const VhostParameter& parameter, const boost::json::value& value, Upstream& out);
/// Validates a list of upstream names. Each entry may override the keys of its upstream but `uri`.
[[nodiscard]] ParameterCheck check_upstream_set(
    const VhostParameter& parameter, const boost::json::value& value);

/// Says which exchange or queue of this broker receives from which upstream.
struct FederationTarget {
    std::shared_ptr<const Upstream> upstream;
    Bytes policy;
    Bytes cluster_name;
    Bytes vhost;
    Bytes name;
    /// This is the name of the exchange or queue at the upstream.
    Bytes upstream_name;

    Bytes connection_name() const;
    /// Returns the options that both kinds of links share.
    BridgeOptions bridge_options() const;
};

/// Calls `declare` passively, and really only if the object is missing. So an existing object may
/// have other properties, and needs no permission to configure.
template <class Declare>
void declare_if_missing(
    AmqpEndpoint& endpoint, std::uint16_t channel, const Declare& declare,
    const AmqpEndpoint::Done& done) {
    Declare passive = declare;
    passive.passive = true;
    endpoint.call_all(channel, {passive}, [=, &endpoint](const EndpointError* error) {
        if (!error || error->code != static_cast<int>(amqp::ReplyCode::not_found))
            return done(error);
        endpoint.call_all(channel, {declare}, done);
    });
}

}  // namespace lvt::broker
