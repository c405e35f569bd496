#include "broker/core/definitions/pending_limits.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {
namespace {

bool could_reach_queue_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more) {
    const auto in_vhost = find_limit(core.topology.definitions(vhost.name()).limits, "max-queues");
    return (in_vhost && count_limited_queues(vhost) + more >= *in_vhost) ||
           could_reach_limit(core.topology, {.queues = core.options.rules.limits.queues}, more);
}

bool could_reach_exchange_limit(const CoreContext& core, std::size_t more) {
    return could_reach_limit(
        core.topology, {.exchanges = core.options.rules.limits.exchanges}, more);
}

}  // namespace

std::size_t count_limited_queues(const VirtualHost& vhost) {
    std::size_t count = vhost.queues().size();
    for (const ShortView table : {kRetainedTable, kSessionTable})
        count -= vhost.find_queue(table) ? 1 : 0;
    return count;
}

bool is_near_limit(const CoreContext& core, const VirtualHost& vhost, std::size_t more) {
    constexpr std::uint64_t kLargeDefinitionBytes = std::uint64_t{256} * 1024;
    return could_reach_queue_limit(core, vhost, more) || could_reach_exchange_limit(core, more) ||
           core.pinned.check_definitions(kLargeDefinitionBytes).has_error();
}

bool may_exceed_limit(
    const CoreContext& core, const VirtualHost& vhost, const std::deque<Proposal>& pending,
    const LaneCommand& command) {
    // This test spares a long script the counting if no limit is in sight.
    if (!is_near_limit(core, vhost, pending.size())) return false;
    const auto count = [&pending](bool Proposal::*declares) {
        return static_cast<std::size_t>(std::ranges::count(pending, true, declares));
    };
    if (const auto* const declare = method_as<amqp::QueueDeclare>(command)) {
        return !vhost.find_queue(declare->queue) &&
               could_reach_queue_limit(core, vhost, count(&Proposal::declares_queue));
    }
    const auto* const declare = method_as<amqp::ExchangeDeclare>(command);
    return declare && !vhost.find_exchange(declare->exchange) &&
           could_reach_exchange_limit(core, count(&Proposal::declares_exchange));
}

}  // namespace lvt::broker
