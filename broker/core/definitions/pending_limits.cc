#include "broker/core/definitions/pending_limits.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>

namespace lvt::broker {
namespace {

using Declaration = ChangePipeline::Declaration;
using Kind = PendingObjects::Kind;
using Limit = std::optional<std::uint64_t>;

Limit queue_limit_of(const CoreContext& core, const VirtualHost& vhost) {
    return find_limit(core.topology.definitions(vhost.name()).limits, "max-queues");
}

/// Any existing object may be about to be deleted, also by another node.
Declaration judge(std::uint64_t limit, std::size_t existing, std::size_t pending) {
    if (existing + pending < limit) return Declaration::fits;
    return pending < limit ? Declaration::needs_deletions : Declaration::exceeds_limit;
}

Declaration judge_queue(
    const CoreContext& core, const VirtualHost& vhost, const PendingObjects& pending) {
    Declaration worst = Declaration::fits;
    if (const Limit limit = queue_limit_of(core, vhost)) {
        worst = judge(
            *limit, count_limited_queues(vhost), pending.count(Kind::new_queue, vhost.name()));
    }
    const Limit limit = core.options.rules.limits.queues;
    if (!limit) return worst;
    return std::max(
        worst, judge(*limit, count_all_queues(core.topology), pending.count(Kind::new_queue)));
}

Declaration judge_exchange(const CoreContext& core, const PendingObjects& pending) {
    const Limit limit = core.options.rules.limits.exchanges;
    if (!limit) return Declaration::fits;
    return judge(*limit, count_all_exchanges(core.topology), pending.count(Kind::new_exchange));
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
    const Limit in_vhost = queue_limit_of(core, vhost);
    return (in_vhost && count_limited_queues(vhost) + more >= *in_vhost) ||
           could_reach_limit(core.topology, core.options.rules.limits, more) ||
           core.pinned.check_definitions(kLargeDefinitionBytes).has_error();
}

Declaration judge_declaration(
    const CoreContext& core, const VirtualHost& vhost, const PendingObjects& pending,
    const LaneCommand& command) {
    if (const auto* const declare = method_as<amqp::QueueDeclare>(command)) {
        const Bytes name = without_line_ends(declare->queue);
        if (declare->passive || vhost.find_queue(name)) return Declaration::fits;
        if (pending.contains({Kind::new_queue, vhost.name(), name})) return Declaration::repeats;
        return judge_queue(core, vhost, pending);
    }
    if (const auto* const declare = method_as<amqp::ExchangeDeclare>(command)) {
        const Bytes name = without_line_ends(declare->exchange);
        if (declare->passive || vhost.find_exchange(name)) return Declaration::fits;
        if (pending.contains({Kind::new_exchange, vhost.name(), name})) return Declaration::repeats;
        return judge_exchange(core, pending);
    }
    return Declaration::fits;
}

}  // namespace lvt::broker
