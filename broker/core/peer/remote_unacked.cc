#include "broker/core/peer/remote_unacked.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Discarded deliveries are kept this long. A hung node is detected within a second, and Raft
/// commits an entry within a fraction of one.
constexpr Milliseconds kSettledLately{3000};
constexpr std::size_t kSettledMax = 100'000;

}  // namespace

void RemoteUnacked::add(DeliveryIndex index, storage::Seq seq) {
    Unacked unacked;
    unacked.entry.seq = seq;
    open_.begin_at(index);
    open_.push(std::move(unacked));
}

void RemoteUnacked::discard(
    DeliveryIndex first, DeliveryIndex end, storage::QueueUid queue,
    std::vector<storage::TargetRun>& to, Milliseconds now) {
    open_.take_range(first, end, [&](Unacked&& one) {
        append_to_runs(to, queue, one.entry.seq);
        settled_.push_back({{one.index, one.entry.seq, ClaimState::discarded}, now});
    });
    while (!settled_.empty() &&
           (settled_.size() > kSettledMax || settled_.front().at + kSettledLately < now))
        settled_.pop_front();
}

std::vector<ClaimedMessage> RemoteUnacked::claims() const {
    std::vector<ClaimedMessage> out;
    out.reserve(settled_.size() + open_.count());
    for (const Settled& one : settled_) out.push_back(one.message);
    open_.for_each(
        [&](const Unacked& one) { out.push_back({one.index, one.entry.seq, ClaimState::held}); });
    std::ranges::sort(out, {}, &ClaimedMessage::index);
    return out;
}

}  // namespace lvt::broker
