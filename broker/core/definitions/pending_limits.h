// These functions judge the limits of queues and exchanges for a script that does not await its
// declarations. The check of a single declaration sees only the applied definitions.
#pragma once

#include "broker/core/context/core_context.h"

#include <limits>

namespace lvt::broker {

inline constexpr std::uint64_t kNoLimit = std::numeric_limits<std::uint64_t>::max();

/// Returns `max-queues` or the cluster's limit of queues, whichever is lower.
std::uint64_t lowest_queue_limit(const CoreContext& core, const VirtualHost& vhost);

/// Counts the queues to which `max-queues` applies. The broker creates the tables for itself.
std::size_t count_limited_queues(const VirtualHost& vhost);

/// Returns true if that many more queues or exchanges could reach a limit, or if the memory for
/// definitions may have no room for the next one.
bool is_near_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more);

}  // namespace lvt::broker
