#include "broker/core/queue/consumer.h"

#include <algorithm>

namespace lvt::broker {

/// One message that stays in hand for long must not keep the places of all that came and went behind it.
[[gnu::noinline]] void UnackedList::sweep() {
    for (std::size_t left = ring_.size(); left > 0; --left) {
        Unacked kept = ring_.pop_front();
        if (!kept.settled) ring_.push_back(std::move(kept));
    }
}

DeliveryIndex UnackedList::push(Unacked&& unacked) {
    constexpr std::size_t kSweptFrom = 64;
    if (ring_.size() >= kSweptFrom && count_ * 4 <= ring_.size()) sweep();
    unacked.index = next_index_;
    unacked.settled = false;
    if (gauge_) *gauge_ += charge_of(unacked);
    if (tally_) tally_->add(*unacked.entry.message);
    ring_.push_back(std::move(unacked));
    ++count_;
    return next_index_++;
}

std::size_t UnackedList::position(DeliveryIndex index) const {
    if (ring_.empty() || index <= ring_.front().index) return 0;
    // Where nothing was swept out, this is its place; it is never further back.
    const DeliveryIndex guess = index - ring_.front().index;
    if (guess < ring_.size() && ring_[guess].index == index) return guess;
    return ring_.find_place(std::min<std::size_t>(guess, ring_.size()), [&](const Unacked& one) {
        return one.index < index;
    });
}

}  // namespace lvt::broker
