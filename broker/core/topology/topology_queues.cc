// These parts of Topology assign a queue to its shard, and create its Queue on this node.
#include "broker/core/api/retired_shards.h"
#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/topology.h"
#include "cluster/node/lineage.h"

#include <algorithm>

namespace lvt::broker {

Queue* Topology::make_here(QueueEntry& entry) {
    if (entry.home.value() != 0 && entry.server != node_) return nullptr;
    const bool delays = entry.delays_for != nullptr;
    QueueTotals& totals = delays ? entry.vhost->delayed_totals : entry.vhost->totals;
    entry.here = std::make_unique<Queue>(entry, resident_bytes_, totals);
    if (delays) {
        entry.here->needs_limit_checks = true;
        entry.here->delayed = std::make_unique<DelayedMessages>(
            *entry.delays_for, resident_bytes_, delays_for_fifo(entry.delays_for->name()));
    }
    return entry.here.get();
}

void Topology::attach_to_shard(QueueEntry& queue) {
    auto shard = shards_.find(queue.home);
    if (shard == shards_.end()) return;
    if (is_retired(shard->second)) {
        // The retirement has overtaken the declaration. All nodes choose the same other shard.
        shard = std::ranges::max_element(
            shards_, {}, [](const auto& one) { return one.second.staying_replicas(); });
        queue.home = shard->first;
    }
    queue.replicated = true;
    queue.shard = &shard->second;
    queue.server = shard->second.server;
    if (queue.delays_for == nullptr) ++shard->second.queues;
    ++queue.vhost->queues_by_shard_[queue.home];
}

void Topology::move_to_node(QueueEntry& queue, cluster::NodeId home) {
    if (home.value() == 0 || home == queue.home) return;
    if (queue.here) {
        // This node was rolled back to before a repair. It keeps the messages for the next one,
        // but must agree with the other members on the owner.
        if (cluster::is_same_node(home, node_)) queue.home = home;
        return;
    }
    queue.home = queue.server = home;
    note_placement(queue);
    const std::unique_ptr<QueueRecord> restored = std::move(queue.replica);
    Queue* const here = make_here(queue);
    if (here != nullptr && restored) here->record = std::move(*restored);
}

void Topology::unregister(const QueueEntry& queue) {
    queues_by_uid_.erase(queue.uid);
    if (!queue.replicated) return;
    if (queue.delays_for == nullptr) --shards_.at(queue.home).queues;
    --queue.vhost->queues_by_shard_[queue.home];
}

Result<void> Topology::apply_one(const PutDelayQueue& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    Exchange* const exchange = vhost != nullptr ? vhost->find_exchange(command.exchange) : nullptr;
    if (exchange == nullptr || !exchange->delays || exchange->replicates_delays()) return {};
    if (find_entry(command.uid) != nullptr) return {};
    auto queue = std::make_unique<QueueEntry>();
    queue->uid = command.uid;
    queue->home = command.home;
    queue->vhost = vhost;
    queue->name = command.exchange;
    queue->delays_for = exchange;
    attach_to_shard(*queue);
    // Even an exchange that is not durable outlives the loss of a node.
    queue->durable = queue->persistent = exchange->durable || queue->replicated;
    make_here(*queue);
    reserve_queue_uids(command.uid);
    queues_by_uid_[command.uid] = queue.get();
    exchange->delay_queues.push_back(std::move(queue));
    return {};
}

}  // namespace lvt::broker
