// The type of a queue whose declaration names none. The virtual host's default comes first, and
// then the key default_queue_type.
#pragma once

#include "broker/core/topology/topology.h"
#include "protocol/amqp/method.h"

namespace lvt::broker {

/// Returns the value of the key default_queue_type, or an empty string for classic queues.
ByteView configured_queue_type(const RabbitMqFeatures& features);

/// Gives a client's declaration the argument x-queue-type that it stands for.
void complete_queue_type(
    amqp::QueueDeclare& declare, const VirtualHost& vhost, const Topology& topology,
    const RabbitMqFeatures& features);

/// Does the same for an imported queue. It stays classic if the default type refuses its arguments.
void give_default_type(PutQueue& queue, const Topology& topology, const RabbitMqFeatures& features);

}  // namespace lvt::broker
