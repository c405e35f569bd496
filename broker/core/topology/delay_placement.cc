#include "broker/core/topology/delay_placement.h"

#include <algorithm>
#include <tuple>

namespace lvt::broker {
namespace {

/// A change of definitions has a size limit.
constexpr std::size_t kDelayQueuesAtOnce = 1000;

bool replicates_delays(const Topology& topology, Replicate which) {
    return which != Replicate::none && !topology.shards().empty();
}

const QueueEntry* named_neighbour(const VirtualHost* vhost, const amqp::Table& arguments) {
    const auto name = arguments.find(kNearQueueArgument);
    if (vhost == nullptr || !name) return nullptr;
    return vhost->find_queue(name->string().value_or(""));
}

const QueueEntry* bound_neighbour(const Exchange& exchange) {
    for (const auto& [key, destination] : exchange.bindings())
        if (destination.queue != nullptr && destination.queue->replicated) return destination.queue;
    return nullptr;
}

/// Prefers the neighbour's shard, then that of the virtual host, then that of this node.
cluster::NodeId shard_for_delays(
    const Topology& topology, const VirtualHost* vhost, const QueueEntry* neighbour) {
    if (neighbour != nullptr && neighbour->replicated) return neighbour->home;
    const auto rank = [&](const auto& shard) {
        const auto& [id, place] = shard;
        return std::tuple(
            place.server != cluster::NodeId{},
            vhost != nullptr ? vhost->queues_in(id) : 0,
            place.is_default_of(topology.node(), id),
            place.server == topology.node(),
            place.staying_replicas());
    };
    return std::ranges::max_element(topology.shards(), {}, rank)->first;
}

}  // namespace

std::optional<PutDelayQueue> place_delay_queue(
    const Topology& topology, Replicate which, const PutExchange& exchange) {
    if (exchange.type != kDelayedMessageType || !replicates_delays(topology, which))
        return std::nullopt;
    const VirtualHost* const vhost = topology.find_vhost(exchange.vhost);
    const QueueEntry* const neighbour = named_neighbour(vhost, exchange.arguments);
    return PutDelayQueue{
        exchange.vhost, exchange.name, {}, shard_for_delays(topology, vhost, neighbour)};
}

std::vector<MetadataCommand> place_missing_delay_queues(const Topology& topology, Replicate which) {
    std::vector<MetadataCommand> out;
    if (!replicates_delays(topology, which)) return out;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges()) {
            if (!exchange->delays || exchange->replicates_delays()) continue;
            if (out.size() == kDelayQueuesAtOnce) return out;
            const QueueEntry* neighbour = named_neighbour(vhost.get(), exchange->arguments);
            if (neighbour == nullptr) neighbour = bound_neighbour(*exchange);
            out.emplace_back(
                PutDelayQueue{
                    vhost_name, name, {}, shard_for_delays(topology, vhost.get(), neighbour)});
        }
    }
    return out;
}

Queue* delay_queue_beside(const QueueEntry& queue, ByteView exchange) {
    const Exchange* const found = queue.vhost->find_exchange(exchange);
    const QueueEntry* const delays = found ? found->delay_queue() : nullptr;
    return delays && delays->shard == queue.shard ? delays->here.get() : nullptr;
}

}  // namespace lvt::broker
