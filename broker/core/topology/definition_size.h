// What queues, exchanges and bindings take of memory: their names and arguments, and about so much beside them.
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

/// precondition_failed where there is no room for so many octets more; `limit` 0: there always is.
amqp::AmqpResult<void> check_definition_room(
    const Topology& topology, std::uint64_t limit, std::uint64_t bytes);
/// ... or where the virtual host may have no more queues.
amqp::AmqpResult<void> check_queue_limit(
    const Topology& topology, const VirtualHost& vhost, ByteView name);

/// What the command adds to what is there.
std::uint64_t added_size(const Topology& topology, const MetadataCommand& command);

}  // namespace lvt::broker
