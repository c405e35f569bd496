// RemoteUnacked: the unacknowledged messages that a client of this node has from a replicated queue
// with another leader. The next leader gets this list, so that it delivers them to no other
// consumer and the client can still acknowledge them.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/peer/pending_acks.h"
#include "broker/core/queue/consumer.h"

#include <deque>

namespace lvt::broker {

class RemoteUnacked {
public:
    /// Requires that the indexes ascend from call to call.
    void add(DeliveryIndex index, storage::Seq seq);
    /// Removes the deliveries in [first, end), and appends them to `to` as messages of `queue`.
    void take(
        DeliveryIndex first, DeliveryIndex end, storage::QueueUid queue,
        std::vector<storage::TargetRun>& to) {
        open_.take_range(
            first, end, [&](Unacked&& one) { append_to_runs(to, queue, one.entry.seq); });
    }
    /// Does the same for deliveries that the client has rejected without requeue. They stay in
    /// claims() for a few seconds, because a dead letter may still be on its way to another log.
    void discard(
        DeliveryIndex first, DeliveryIndex end, storage::QueueUid queue,
        std::vector<storage::TargetRun>& to, Milliseconds now);
    /// Appends all unacknowledged deliveries to `to` as messages of `queue`.
    void list(storage::QueueUid queue, std::vector<storage::TargetRun>& to) const {
        open_.for_each([&](const Unacked& one) { append_to_runs(to, queue, one.entry.seq); });
    }
    /// Returns the claims for the next leader, ascending by index.
    std::vector<ClaimedMessage> claims() const;

private:
    struct Settled {
        ClaimedMessage message;
        Milliseconds at{0};
    };

    /// Only the index and the seq of each entry are set.
    UnackedList open_;
    std::deque<Settled> settled_;
};

}  // namespace lvt::broker
