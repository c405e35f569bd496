// These functions judge the limits of queues and exchanges for a script that does not await its
// declarations. The check of a single declaration sees only the applied definitions.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/context/change_pipeline.h"
#include "broker/core/context/core_context.h"
#include "broker/core/definitions/pending_objects.h"

namespace lvt::broker {

/// Counts the queues to which `max-queues` applies. The broker creates the tables for itself.
std::size_t count_limited_queues(const VirtualHost& vhost);

/// Returns true if that many more queues or exchanges could reach a limit, or if the memory for
/// definitions may have no room for the next one.
bool is_near_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more);

/// Tells how the command relates to the `pending` objects and to the room that they leave.
ChangePipeline::Declaration judge_declaration(
    const CoreContext& core, const VirtualHost& vhost, const PendingObjects& pending,
    const LaneCommand& command);

}  // namespace lvt::broker
