// Leader balance: each node is to serve as many of the replicated queues as the next one. What moves is a shard, with all of its queues.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"
#include "broker/management/views/members.h"
#include "broker/management/views/queue_choice.h"

#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

/// What has to be handed over. Shards in which none of the chosen queues is stay where they are, unless they have no queue at all.
[[nodiscard]] std::vector<HandOverShard> balance_leaders(
    const Topology& topology, const QueueChoice& choice);

/// Asks the nodes that serve the shards. Whether they have done so shows in the topology.
void hand_over(
    const std::vector<HandOverShard>& plan, const Topology& topology, const Members& members,
    const std::function<void(AdminRequest, std::function<void(AdminReply)>)>& administer);

// Nodes and shards in what members ask each other.

[[nodiscard]] std::string id_text(cluster::NodeId id);
/// 0: it is none.
[[nodiscard]] cluster::NodeId id_of(std::string_view text);

}  // namespace lvt::broker
