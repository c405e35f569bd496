#include "broker/core/queue/id_accounts.h"

namespace lvt::broker {

std::optional<storage::QueueUid> IdAccounts::largest_led_cache() const {
    return led_.empty() ? std::nullopt : std::optional(led_.rbegin()->second);
}

bool IdAccounts::leads_largest_cache() const {
    const std::uint64_t other = replicated_.empty() ? 0 : replicated_.rbegin()->first;
    return !led_.empty() && led_.rbegin()->first >= other - other / 8;
}

void IdAccounts::change(storage::QueueUid queue, const IdCounts& before, const IdCounts& after) {
    gauge_ = gauge_ - before.all * kBytesPerId + after.all * kBytesPerId;
    if (before.is_led) cached_ -= before.cached;
    if (after.is_led) cached_ += after.cached;
    if (!before.is_led) of_replicas_ -= before.all;
    if (!after.is_led) of_replicas_ += after.all;
    if (before.cached > 0) (before.is_led ? led_ : replicated_).erase({before.cached, queue});
    if (after.cached > 0) (after.is_led ? led_ : replicated_).emplace(after.cached, queue);
}

}  // namespace lvt::broker
