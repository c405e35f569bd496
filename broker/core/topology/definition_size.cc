#include "broker/core/topology/definition_size.h"

#include "broker/core/topology/policy.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <variant>

namespace lvt::broker {

namespace {

// These overheads include the nodes in maps and what the allocator adds.
constexpr std::uint64_t kQueueBytes = 1024;
constexpr std::uint64_t kExchangeBytes = 768;
constexpr std::uint64_t kBindingBytes = 256;

}  // namespace

std::uint64_t queue_size(ByteView name, const amqp::Table& arguments) {
    return kQueueBytes + 2 * name.size() + arguments.bytes().size();
}

std::uint64_t exchange_size(ByteView name, const amqp::Table& arguments) {
    return kExchangeBytes + 2 * name.size() + arguments.bytes().size();
}

std::uint64_t binding_size(const BindingKey& key) {
    return kBindingBytes + key.destination.size() + 2 * key.routing_key.size() +
           key.arguments.size();
}

std::uint64_t added_size(const Topology& topology, const MetadataCommand& command) {
    if (const auto* const queue = std::get_if<PutQueue>(&command)) {
        const VirtualHost* const vhost = topology.find_vhost(queue->vhost);
        return vhost && vhost->find_queue(queue->name) ? 0
                                                       : queue_size(queue->name, queue->arguments);
    }
    if (const auto* const exchange = std::get_if<PutExchange>(&command)) {
        const VirtualHost* const vhost = topology.find_vhost(exchange->vhost);
        return vhost && vhost->find_exchange(exchange->name)
                   ? 0
                   : exchange_size(exchange->name, exchange->arguments);
    }
    const auto* const binding = std::get_if<PutBinding>(&command);
    if (!binding) return 0;
    const BindingKey key{
        binding->to_queue,
        binding->destination,
        binding->routing_key,
        Bytes(binding->arguments.bytes())};
    const VirtualHost* const vhost = topology.find_vhost(binding->vhost);
    const Exchange* const source = vhost ? vhost->find_exchange(binding->source) : nullptr;
    return source && source->bindings().contains(key) ? 0 : binding_size(key);
}

amqp::AmqpResult<void> check_definition_room(
    const Topology& topology, std::uint64_t limit, std::uint64_t bytes) {
    const std::uint64_t taken = topology.definition_bytes();
    if (limit == 0 || taken + bytes <= limit) return {};
    return amqp::AmqpError{
        amqp::ReplyCode::precondition_failed,
        fmt::format(
            "no room for {} bytes more: queues, exchanges and bindings take {} bytes of memory, "
            "and may take {} (three quarters of vm_memory_high_watermark)",
            bytes,
            taken,
            limit)};
}

amqp::AmqpResult<void> check_queue_limit(
    const Topology& topology, const VirtualHost& vhost, ByteView name) {
    const auto limit = find_limit(topology.definitions(vhost.name()).limits, "max-queues");
    if (!limit || vhost.queues().size() < *limit) return {};
    return amqp::AmqpError{
        amqp::ReplyCode::precondition_failed,
        fmt::format(
            "cannot declare queue '{}': queue limit in vhost '{}' ({}) is reached",
            name,
            vhost.name(),
            *limit)};
}

}  // namespace lvt::broker
