#include "broker/core/context/target_backlog.h"

namespace lvt::broker {

bool piles_up_in(const QueueEntry& target) {
    constexpr std::uint64_t kTargetBacklogBytes = std::uint64_t{1} << 20;
    if (!target.persistent) return false;
    const Queue* const here = target.here.get();
    if (!here) return !target.record() || target.record()->bytes() > kTargetBacklogBytes;
    const auto& seen = here->stats.deliveries;
    const bool is_polled = here->order.ready() == 0 &&
                           (here->had_consumer || seen.get + seen.get_no_ack + seen.get_empty > 0);
    return (here->consumers.empty() && !is_polled) ||
           here->order.ready_bytes() + here->unacked_body_bytes > kTargetBacklogBytes;
}

}  // namespace lvt::broker
