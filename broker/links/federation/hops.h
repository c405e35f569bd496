// Records the path of federated messages and bindings, as RabbitMQ does. A message has the header
// x-received-from, and a binding the argument x-bound-from. Each is an array with one table per
// link, the latest first.
#pragma once

#include "broker/links/federation/upstream.h"

namespace lvt::broker {

/// Describes the upstream broker that a link is connected to.
struct UpstreamPeer {
    UpstreamPeer() = default;
    UpstreamPeer(const AmqpEndpoint& endpoint, const LinkUri& connected_to);

    LinkUri uri;
    Bytes cluster_name;
};

/// Addresses a message to the federated exchange. Returns false if the message has no hop left,
/// or has been here before.
[[nodiscard]] bool forward_to_exchange(
    const FederationTarget& target, const UpstreamPeer& peer, CarriedMessage& message);
/// Addresses a message to the federated queue.
void forward_to_queue(
    const FederationTarget& target, const UpstreamPeer& peer, CarriedMessage& message);

/// Returns the arguments with which a binding goes to the upstream. Returns nothing if it has no
/// hop left, or has come from there. `suffix` is that of the link's exchange.
[[nodiscard]] std::optional<amqp::Table> forward_binding(
    const FederationTarget& target, const UpstreamPeer& peer, ByteView suffix,
    amqp::TableView arguments);

}  // namespace lvt::broker
