// The link of a federated queue takes messages from the upstream's queue, but only while the local
// queue is empty and has a consumer that waits. It must run on the node that has the queue.
#pragma once

#include "broker/links/federation/upstream.h"

namespace lvt::broker {

/// `declare` creates the upstream's queue if it is missing.
[[nodiscard]] std::unique_ptr<Link> start_queue_link(
    LinkContext& context, FederationTarget target, amqp::QueueDeclare declare);

}  // namespace lvt::broker
