#include "broker/node/space_relief.h"

#include "broker/core/topology/topology.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// The queues must shrink by this much, and by this part of their size, before the next request.
constexpr std::uint64_t kReliefBytesMin = 1U << 20U;
constexpr std::uint64_t kReliefDivisor = 128;

}  // namespace

void SpaceRelief::check(const Core& core, storage::DurableStore& store) {
    if (!core.alarm().disk) return peak_bytes_.reset();
    std::uint64_t bytes = 0;
    core.topology().for_each_entry([&](const QueueEntry& queue) {
        if (const QueueRecord* const record = queue.record()) bytes += record->bytes();
    });
    const std::uint64_t peak = std::max(bytes, peak_bytes_.value_or(0));
    const bool is_due =
        !peak_bytes_ || peak - bytes > std::max(kReliefBytesMin, peak / kReliefDivisor);
    peak_bytes_ = is_due ? bytes : peak;
    if (is_due) store.free_space();
}

}  // namespace lvt::broker
