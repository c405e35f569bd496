// Balances the leaders, so that each node leads about the same number of replicated queues.
// Leadership moves per shard, with all of its queues.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"
#include "broker/management/views/members.h"
#include "broker/management/views/queue_choice.h"

#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Returns the necessary leadership transfers. A shard that has queues, but none of the chosen
/// ones, is not moved.
[[nodiscard]] std::vector<HandOverShard> balance_leaders(
    const Topology& topology, const QueueChoice& choice);

/// Asks the shards' leaders to transfer their leadership. The topology shows the outcome later.
void hand_over(
    const std::vector<HandOverShard>& plan, const Topology& topology, const Members& members,
    const std::function<void(AdminRequest, std::function<void(AdminReply)>)>& administer);

// These convert the IDs of nodes and shards for requests between members.

[[nodiscard]] std::string id_text(cluster::NodeId id);
/// Returns ID 0 if the text is malformed.
[[nodiscard]] cluster::NodeId id_of(std::string_view text);

/// Returns the question for InquiryKind::http that asks a member about its replica of the shard.
[[nodiscard]] std::string shard_question(cluster::NodeId shard);

}  // namespace lvt::broker
