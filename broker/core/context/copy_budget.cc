#include "broker/core/context/copy_budget.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// A copy can be in the journal, in a page and twice in the tables.
constexpr std::uint64_t kDiskBytesPerCopiedByte = 4;
constexpr std::uint64_t kCopiedBesideCriticalPeerBytes = std::uint64_t{4} << 20;
constexpr std::uint64_t kTargetBacklogBytes = std::uint64_t{1} << 20;
/// One copy takes at most this part of the overdraft, so large ones leave room for small ones.
constexpr std::uint64_t kOverdraftDivisor = 4;

/// Returns true unless the copy is likely to leave the disk soon.
bool piles_up_in(const QueueEntry& target) {
    if (!target.persistent) return false;
    const Queue* const here = target.here.get();
    if (!here) return !target.record() || target.record()->bytes() > kTargetBacklogBytes;
    const auto& seen = here->stats.deliveries;
    const bool is_polled = here->order.ready() == 0 &&
                           (here->had_consumer || seen.get + seen.get_no_ack + seen.get_empty > 0);
    return (here->consumers.empty() && !is_polled) ||
           here->order.ready_bytes() + here->unacked_body_bytes > kTargetBacklogBytes;
}

/// Names a target in which the copy would stay on this node's disk, and one for the other nodes.
struct StoringTargets {
    explicit StoringTargets(const Route& route) {
        for (const Queue* const target : route.queues) add(target->entry);
        for (const QueueEntry* const target : route.elsewhere) add(*target);
    }
    void add(const QueueEntry& target) {
        if (!piles_up_in(target)) return;
        if (target.record()) own = &target;
        if (target.replicated || !target.here) peer = &target;
    }

    const QueueEntry* own = nullptr;
    const QueueEntry* peer = nullptr;
};

}  // namespace

void CopyBudget::renew(std::uint64_t spare_bytes) {
    own_bytes_ = spare_bytes / kDiskBytesPerCopiedByte;
    if (own_bytes_ > kOverdraftBytes && !is_peer_full_) overdraft_bytes_ = kOverdraftBytes;
    peer_bytes_ = UINT64_MAX;
    is_peer_full_ = false;
}

void CopyBudget::limit_for_peer(AlarmState alarm) {
    if (!alarm.disk_is_critical) return;
    is_peer_full_ |= alarm.disk_is_full;
    peer_bytes_ = is_peer_full_ ? 0 : std::min(peer_bytes_, kCopiedBesideCriticalPeerBytes);
}

void CopyBudget::charge(const Route& route, const Message& message) {
    const StoringTargets targets(route);
    const auto take = [&message](std::uint64_t& bytes) {
        bytes -= std::min<std::uint64_t>(bytes, message.charge());
    };
    if ((targets.own && own_bytes_ == 0) || (targets.peer && is_peer_full_)) take(overdraft_bytes_);
    if (targets.own) take(own_bytes_);
    if (targets.peer) take(peer_bytes_);
}

const QueueEntry* CopyBudget::holds_back(
    const Route& route, const Message& message, bool is_urgent) const {
    if (is_urgent && message.charge() <= overdraft_bytes_ / kOverdraftDivisor) return nullptr;
    const StoringTargets targets(route);
    if (targets.own && own_bytes_ == 0) return targets.own;
    return (is_urgent ? is_peer_full_ : peer_bytes_ == 0) ? targets.peer : nullptr;
}

}  // namespace lvt::broker
