// Where a message would go if it were published: the same way as VirtualHost::route, without a trace of it. The core's thread only.
#pragma once

#include "broker/core/message/message.h"
#include "broker/core/topology/virtual_host.h"

#include <boost/json/object.hpp>

#include <vector>

namespace lvt::broker {

struct RoutePreview {
    /// Each once, in the order in which they are found.
    std::vector<const QueueEntry*> queues;
    /// Exchanges on the way, the first one included; null stands for the default exchange.
    std::vector<const Exchange*> exchanges;
};

/// Null `exchange`: the default exchange. Where one chooses at random, another message may go elsewhere.
RoutePreview preview_route(
    const VirtualHost& vhost, const Exchange* exchange, const Message& message);

/// What a message without a body is routed by.
struct RouteQuestion {
    /// "" and "amq.default" are the default exchange.
    Bytes exchange;
    Bytes routing_key;
    /// As properties_of() takes them.
    boost::json::object properties;
};

/// As the HTTP API and `leveret ctl` tell it: "routed", "queue_count", "queues" (the first 500), "exchanges". not_found: there is no such
/// exchange; invalid: what is wrong with the rest.
[[nodiscard]] Result<boost::json::object> describe_route(
    const VirtualHost& vhost, const RouteQuestion& question);

}  // namespace lvt::broker
