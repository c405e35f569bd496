// Estimates the memory of queues, exchanges and bindings from their names, their arguments and a
// fixed overhead.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/topology/exchange.h"
#include "protocol/amqp/amqp_error.h"

#include <cstdint>

namespace lvt::broker {

class Topology;
class VirtualHost;

std::uint64_t queue_size(ByteView name, const amqp::Table& arguments);
std::uint64_t exchange_size(ByteView name, const amqp::Table& arguments);
std::uint64_t binding_size(const BindingKey& key);

/// Returns precondition_failed if `bytes` more would exceed `limit`. A limit of 0 means none.
amqp::AmqpResult<void> check_definition_room(
    const Topology& topology, std::uint64_t limit, std::uint64_t bytes);
/// Returns precondition_failed if the virtual host has reached its limit of queues.
amqp::AmqpResult<void> check_queue_limit(
    const Topology& topology, const VirtualHost& vhost, ByteView name);

/// Returns the memory that the command would add to the topology.
std::uint64_t added_size(const Topology& topology, const MetadataCommand& command);

}  // namespace lvt::broker
