#include "broker/links/runtime/link_budget.h"

#include "broker/core/core.h"

namespace lvt::broker {

void LinkBudget::charge(const std::vector<const LinkPlan*>& plans) {
    std::map<LinkId, MemoryShare> kept;
    std::uint64_t total = 0;
    for (const LinkPlan* const plan : plans) {
        auto share = shares_.extract(plan->id);
        if (!share) continue;
        total += share.mapped().bytes();
        kept.insert(std::move(share));
    }
    shares_ = std::move(kept);
    refused_.clear();
    for (const LinkPlan* const plan : plans) {
        if (plan->unpaid_bytes == 0 || shares_.contains(plan->id)) continue;
        // Links leave a third of the room free, for their own connections and for clients.
        MemoryShare share;
        if (core_.reserve_memory(share, plan->unpaid_bytes, total / 2)) {
            total += share.bytes();
            shares_.emplace(plan->id, std::move(share));
        } else {
            refused_.insert(plan->id);
        }
    }
}

}  // namespace lvt::broker
