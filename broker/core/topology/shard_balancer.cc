#include "broker/core/topology/shard_balancer.h"

#include "broker/core/topology/queue_arguments.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace lvt::broker {

LeaderLocator locator_of(
    const Topology& topology, const PutQueue& queue, LeaderLocator configured) {
    if (const auto declared = make_queue_settings(queue.arguments, {}).locator) return *declared;
    const Policies& policies = topology.definitions(queue.vhost).policies;
    const auto named_by = [](const Policies::value_type* policy) {
        return make_queue_settings({}, merge_definitions({policy})).locator;
    };
    const auto policy_as = [&](PolicySubject subject) {
        return find_policy(policies, subject, queue.name, topology.compatibility());
    };
    const auto* const of_quorum = policy_as(PolicySubject::quorum_queue);
    if (queue.is_stream) return named_by(policy_as(PolicySubject::stream)).value_or(configured);
    if (declared_type(queue.arguments) == QueueType::quorum)
        return named_by(of_quorum).value_or(configured);
    if (const auto own = named_by(policy_as(PolicySubject::classic_queue))) return *own;
    // A policy with queue-leader-locator does not otherwise apply to classic queues.
    if (of_quorum == nullptr || of_quorum->second.apply_to == "quorum_queues") return configured;
    return named_by(of_quorum).value_or(configured);
}

void ShardBalancer::forget_old_plans(const Topology& topology) {
    if (std::exchange(epoch_, topology.epoch()) == topology.epoch()) return;
    planned_.clear();
    planned_by_vhost_.clear();
}

cluster::NodeId ShardBalancer::choose(const Topology& topology, const IsAvailable& is_available) {
    forget_old_plans(topology);
    const auto cost = [&](const auto& shard) {
        const auto& [id, place] = shard;
        // A shard has a single member while queues migrate into it.
        return std::tuple(
            !is_available(id, place),
            place.staying_replicas() == 1,
            place.queues + planned_[id],
            place.server != topology.node());
    };
    const cluster::NodeId chosen = std::ranges::min_element(topology.shards(), {}, cost)->first;
    ++planned_[chosen];
    return chosen;
}

cluster::NodeId ShardBalancer::choose_for(
    const Topology& topology, const Bytes& vhost, const IsAvailable& is_available) {
    forget_old_plans(topology);
    const VirtualHost* const existing = topology.find_vhost(vhost);
    cluster::NodeId& chosen = planned_by_vhost_[vhost];
    const auto rank = [&](const auto& shard) {
        const auto& [id, place] = shard;
        return std::tuple(
            is_available(id, place),
            place.staying_replicas() > 1,
            existing != nullptr ? existing->queues_in(id) : 0,
            id == chosen,
            -static_cast<std::int64_t>(place.queues + planned_[id]),
            place.is_default_of(topology.node(), id));
    };
    chosen = std::ranges::max_element(topology.shards(), {}, rank)->first;
    ++planned_[chosen];
    return chosen;
}

}  // namespace lvt::broker
