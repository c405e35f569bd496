// The link of a federated exchange copies the upstream's messages that match the local bindings.
//
// At the upstream, those bindings lead to an internal exchange, and from there to a queue that the
// link consumes. AMQP cannot list bindings. To drop those that were removed while the link was
// down, each connection builds a new internal exchange, and then deletes the old one.
#pragma once

#include "broker/links/federation/upstream.h"

#include <set>

namespace lvt::broker {

/// Each binding is a routing key and a valid table of arguments.
using FederatedBindings = std::set<std::pair<Bytes, Bytes>>;
/// This is LinkPlan::live. The links of one exchange share it.
using SharedBindings = std::shared_ptr<const FederatedBindings>;

/// Returns whether the topology asks for a link that has the same queue at `uri` as `target`.
using QueueUseCheck = bool (*)(const Topology&, const FederationTarget& target, const LinkUri& uri);

/// Returns the name of the link's queue in that virtual host of the upstream.
[[nodiscard]] Bytes link_queue_name(const FederationTarget& target, ByteView upstream_vhost);

/// `declare` creates the upstream's exchange if it is missing.
[[nodiscard]] std::unique_ptr<Link> start_exchange_link(
    LinkContext& context, const LinkPlan& plan, FederationTarget target,
    amqp::ExchangeDeclare declare, QueueUseCheck is_queue_used);

}  // namespace lvt::broker
