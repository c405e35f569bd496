#include "broker/core/definitions/pending_limits.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/configured_rules.h"

#include <algorithm>

namespace lvt::broker {
namespace {

std::uint64_t vhost_queue_limit(const CoreContext& core, const VirtualHost& vhost) {
    return find_limit(core.topology.definitions(vhost.name()).limits, "max-queues")
        .value_or(kNoLimit);
}

}  // namespace

std::uint64_t lowest_queue_limit(const CoreContext& core, const VirtualHost& vhost) {
    return std::min(
        vhost_queue_limit(core, vhost), core.options.rules.limits.queues.value_or(kNoLimit));
}

std::size_t count_limited_queues(const VirtualHost& vhost) {
    std::size_t count = vhost.queues().size();
    for (const ShortView table : {kRetainedTable, kSessionTable})
        count -= vhost.find_queue(table) ? 1 : 0;
    return count;
}

bool is_near_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more) {
    constexpr std::uint64_t kLargeDefinitionBytes = std::uint64_t{256} * 1024;
    return count_limited_queues(vhost) + more >= vhost_queue_limit(core, vhost) ||
           could_reach_limit(core.topology, core.options.rules.limits, more) ||
           core.pinned.check_definitions(kLargeDefinitionBytes).has_error();
}

}  // namespace lvt::broker
