// These functions judge the limits of queues and exchanges for a script that does not await its
// declarations. The check of a single declaration sees only the applied definitions.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/context/core_context.h"
#include "broker/core/definitions/cluster_proposal.h"

#include <deque>

namespace lvt::broker {

/// Counts the queues to which `max-queues` applies. The broker creates the tables for itself.
std::size_t count_limited_queues(const VirtualHost& vhost);

/// Returns true if that many more queues or exchanges could reach a limit, or if the memory for
/// definitions may have no room for the next one.
bool is_near_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more);

/// Returns true if the command declares a new queue or exchange, for which the `pending` proposals
/// leave no room.
bool may_exceed_limit(
    const CoreContext& core, const VirtualHost& vhost, const std::deque<Proposal>& pending,
    const LaneCommand& command);

}  // namespace lvt::broker
