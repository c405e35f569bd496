// Unreceipted: what a channel has done to replicated queues, until their shards are asked for a receipt (ShardReceipts).
#pragma once

#include "broker/core/peer_item.h"

#include <map>
#include <utility>
#include <vector>

namespace lvt::broker {

struct ChannelState;
struct CoreContext;

struct Unreceipted {
    struct OfShard {
        std::vector<storage::TargetRun> acked;
        /// The channel has acknowledged or published since the last question.
        bool changed = false;
        std::uint64_t last_question = 0;

        void add(storage::QueueUid queue, storage::Seq seq) {
            if (!acked.empty() && acked.back().queue == queue && acked.back().run.end() == seq)
                ++acked.back().run.count;
            else
                acked.push_back({queue, {seq, 1}});
        }
    };
    std::map<cluster::NodeId, OfShard> shards;
    /// Deliveries that the queue's server may not know by their index, and that no RemoteHand has: which messages they are.
    std::map<std::pair<ConsumerSlot, DeliveryIndex>, storage::Target> in_hand;

    void forget_slot(ConsumerSlot slot) {
        in_hand.erase(in_hand.lower_bound({slot, 0}), in_hand.lower_bound({slot + 1, 0}));
    }
};

/// The channel publishes to the shard, or acknowledges what the caller adds.
Unreceipted::OfShard& await_receipt(
    CoreContext& core, ChannelState& channel, cluster::NodeId shard);

}  // namespace lvt::broker
