#include "broker/core/peer/unsynced_publishes.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

namespace {

/// A batch for more queues waits for the disk: each turn would have to look at them all.
constexpr std::size_t kQueuesOfBatchMax = 16;

}  // namespace

void UnsyncedPublishes::add(std::span<const storage::Target> targets) {
    for (const storage::Target& target : targets) {
        if (open_.needs_commit) return;
        const auto known = std::ranges::find(open_.runs, target.queue, &storage::TargetRun::queue);
        if (known != open_.runs.end())
            known->run.count = target.seq + 1 - known->run.first;
        else if (open_.runs.size() < kQueuesOfBatchMax)
            open_.runs.push_back({target.queue, {target.seq, 1}});
        else
            open_.needs_commit = true;
    }
}

bool UnsyncedPublishes::end_batch(std::uint64_t up_to, Milliseconds now) {
    open_.up_to = up_to;
    batches_.push_back(std::exchange(open_, {}));
    const Batch& batch = batches_.back();
    if (!batch.is_awaited) return false;
    const std::uint64_t unanswered = up_to - answered_;
    if (batch.needs_commit || wins_ < kWinsToKeepUp || unanswered < kUnansweredMin) return true;
    const Milliseconds for_acks(static_cast<Milliseconds::rep>(unanswered / kAcksAMillisecond));
    waits_.push_back({up_to, now + std::min(kRoundTrip + for_acks, kPatienceMax)});
    return false;
}

void UnsyncedPublishes::pop_batch() {
    answered_ = batches_.pop_front().up_to;
    if (!waits_.empty() && waits_.front().up_to == answered_) waits_.drop_front();
}

bool UnsyncedPublishes::on_committed(std::uint64_t up_to) {
    if (batches_.empty() || batches_.front().up_to > up_to) return false;
    while (!batches_.empty() && batches_.front().up_to <= up_to) pop_batch();
    wins_ = 0;
    return true;
}

bool UnsyncedPublishes::is_consumed(const Batch& batch, const Topology& topology) {
    const auto is_acknowledged = [&](const storage::TargetRun& one) {
        const Queue* const queue = topology.find_queue(one.queue);
        // The next node to serve a replicated queue must know every message that was confirmed.
        return queue && !queue->entry.replicated && queue->changes.are_acknowledged(one.run);
    };
    return !batch.needs_commit && std::ranges::all_of(batch.runs, is_acknowledged);
}

std::uint64_t UnsyncedPublishes::take_consumed(const Topology& topology) {
    std::uint64_t up_to = 0;
    while (!batches_.empty() && is_consumed(batches_.front(), topology)) {
        pop_batch();
        up_to = answered_;
        wins_ = std::min(wins_ + 1, kWinsToKeepUp);
    }
    return up_to;
}

std::optional<Milliseconds> UnsyncedPublishes::deadline() const {
    return waits_.empty() ? std::nullopt : std::optional(waits_.front().until);
}

bool UnsyncedPublishes::take_overdue(Milliseconds now) {
    if (waits_.empty() || now < waits_.front().until) return false;
    waits_.clear();
    wins_ = 0;
    return true;
}

}  // namespace lvt::broker
