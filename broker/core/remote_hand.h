// RemoteHand: what a client here has in hand of a replicated queue that another node serves. The next node to serve the queue is told of it, so that
// nobody else gets these messages, and the client can still acknowledge them.
#pragma once

#include "broker/core/command.h"
#include "broker/core/consumer.h"
#include "broker/core/unreceipted.h"

#include <deque>

namespace lvt::broker {

class RemoteHand {
public:
    /// Ascending by index.
    void add(DeliveryIndex index, storage::Seq seq);
    /// The client has rejected [first, end). The node may be gone before all members of the shard know, so the next one hears of what was rejected
    /// lately.
    void reject(DeliveryIndex first, DeliveryIndex end, Outcome outcome, Milliseconds now);
    /// The client has acknowledged [first, end), of this queue.
    void ack(
        DeliveryIndex first, DeliveryIndex end, storage::QueueUid queue, Unreceipted::OfShard& to) {
        open_.take_range(first, end, [&](Unacked&& one) { to.add(queue, one.entry.seq); });
    }
    /// Ascending by index.
    std::vector<ClaimedMessage> claims() const;

private:
    struct Settled {
        ClaimedMessage message;
        Milliseconds at{0};
    };

    /// Of each, index and seq alone.
    UnackedList open_;
    std::deque<Settled> settled_;
};

}  // namespace lvt::broker
