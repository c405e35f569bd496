// Computes where a message would be routed, like VirtualHost::route but without side effects. All
// calls are made on the core's thread.
#pragma once

#include "broker/core/message/message.h"
#include "broker/core/topology/virtual_host.h"

#include <boost/json/object.hpp>

#include <vector>

namespace lvt::broker {

struct RoutePreview {
    /// Each queue appears once, in the order in which it is found.
    std::vector<const QueueEntry*> queues;
    /// The message passes these exchanges, including the first. Null is the default exchange.
    std::vector<const Exchange*> exchanges;
};

/// A null `exchange` is the default exchange. If an exchange routes at random, a real message may
/// go elsewhere.
RoutePreview preview_route(
    const VirtualHost& vhost, const Exchange* exchange, const Message& message);

/// The parts of a message that determine its route.
struct RouteQuestion {
    /// "" and "amq.default" are the default exchange.
    Bytes exchange;
    Bytes routing_key;
    /// They have the form that properties_of() reads.
    boost::json::object properties;
};

/// Returns "routed", "queue_count", "queues" (the first 500) and "exchanges", for the HTTP API and
/// `leveret ctl`. Fails with `not_found` for an unknown exchange, and with `invalid` for other bad
/// input.
[[nodiscard]] Result<boost::json::object> describe_route(
    const VirtualHost& vhost, const RouteQuestion& question);

}  // namespace lvt::broker
