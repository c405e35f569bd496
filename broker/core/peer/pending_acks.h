// PendingAcks: the acks and publishes of a channel to replicated queues, until an ack barrier
// covers them (see AckBarriers).
#pragma once

#include "broker/core/peer/peer_item.h"

#include <map>
#include <utility>
#include <vector>

namespace lvt::broker {

/// Appends a message to `runs`, and extends the last run if possible.
inline void append_to_runs(
    std::vector<storage::TargetRun>& runs, storage::QueueUid queue, storage::Seq seq) {
    if (!runs.empty() && runs.back().queue == queue && runs.back().run.end() == seq)
        ++runs.back().run.count;
    else
        runs.push_back({queue, {seq, 1}});
}

struct PendingAcks {
    struct OfShard {
        std::vector<storage::TargetRun> acked;
        /// The client has rejected these messages without requeue.
        std::vector<storage::TargetRun> discarded;
        /// The channel has acknowledged or published since the last ack barrier.
        bool changed = false;
        std::uint64_t last_question = 0;

        /// Requires that `outcome` is `ack` or `discard`.
        std::vector<storage::TargetRun>& runs_of(Outcome outcome) {
            return outcome == Outcome::ack ? acked : discarded;
        }
    };
    std::map<cluster::NodeId, OfShard> shards;
    /// This has the message of each delivery that the leader may not know by its index, and that no
    /// RemoteUnacked lists.
    std::map<std::pair<ConsumerSlot, DeliveryIndex>, storage::Target> unacked;
    /// A leader was asked to hold deliveries of the channel (DetachedDeliveries).
    bool has_detached = false;

    /// Removes [first, end) of the slot from `unacked`, and calls take(storage::Target) for each.
    template <class Take>
    void take_unacked_targets(
        ConsumerSlot slot, DeliveryIndex first, DeliveryIndex end, Take&& take) {
        for (auto at = unacked.lower_bound({slot, first});
             at != unacked.end() && at->first < std::pair(slot, end);
             at = unacked.erase(at))
            take(at->second);
    }
    void forget_slot(ConsumerSlot slot) {
        unacked.erase(unacked.lower_bound({slot, 0}), unacked.lower_bound({slot + 1, 0}));
    }
};

}  // namespace lvt::broker
