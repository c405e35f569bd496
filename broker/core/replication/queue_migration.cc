#include "broker/core/replication/queue_migration.h"

#include "broker/core/topology/queue_arguments.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// The most queues per batch, because a change of definitions has a size limit.
constexpr std::size_t kQueuesAtOnce = 1000;

/// Exclusive, transient and auto-delete queues are never replicated.
template <class Queue>
bool is_replicable(const Queue& queue) {
    return queue.durable && !queue.exclusive && !queue.auto_delete;
}

/// Maps each node to the shard that it leads as the only member.
std::map<NodeId, NodeId> open_shards(const Topology& topology) {
    std::map<NodeId, NodeId> out;
    for (const auto& [id, place] : topology.shards()) {
        const NodeId founder = place.members.front().id;
        if (place.members.size() == 1 && place.server == founder) out.emplace(founder, id);
    }
    return out;
}

}  // namespace

bool is_due_to_migrate(Replicate which, const QueueEntry& queue) {
    if (queue.replicated || queue.home == NodeId{} || !is_replicable(queue)) return false;
    if (which == Replicate::durable) return true;
    return queue.settings.type != QueueType::classic ||
           (which == Replicate::policy && asks_for_copies(queue.policy));
}

bool is_replicated(const Topology& topology, Replicate which, const PutQueue& queue) {
    if (which == Replicate::none || !is_replicable(queue)) return false;
    if (which == Replicate::durable || declared_type(queue.arguments) != QueueType::classic)
        return true;
    if (which != Replicate::policy) return false;
    const auto* const policy = find_policy(
        topology.definitions(queue.vhost).policies,
        PolicySubject::classic_queue,
        queue.name,
        topology.compatibility());
    return policy && asks_for_copies(policy->second.definition);
}

QueueMigration plan_migration(const Topology& topology, Replicate which) {
    QueueMigration out;
    if (which == Replicate::none) return out;
    const std::map<NodeId, NodeId> open = open_shards(topology);
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!is_due_to_migrate(which, queue)) return;
        const auto shard = open.find(queue.home);
        if (shard == open.end() || out.moves.size() == kQueuesAtOnce) {
            out.alone.insert(queue.home);
            return;
        }
        PutQueue moved = definition_of(queue);
        moved.home = shard->second;
        out.moves.emplace_back(std::move(moved));
    });
    return out;
}

bool is_stale_migration(const Topology& topology, const MetadataCommand& command) {
    const auto* const put = std::get_if<PutQueue>(&command);
    const QueueEntry* const queue = put ? topology.find_entry(put->uid) : nullptr;
    if (!queue || queue->replicated) return false;
    const auto shard = topology.shards().find(put->home);
    return shard != topology.shards().end() && shard->second.members.size() > 1;
}

const QueueMigration& MigrationWatch::update(const Topology& topology, Replicate which) {
    const std::pair now{topology.placement_epoch(), which};
    if (seen_ != now) found_ = plan_migration(topology, which);
    seen_ = now;
    return found_;
}

}  // namespace lvt::broker
