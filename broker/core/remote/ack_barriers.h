// AckBarriers: makes acks survive a failover. A leader may fail before its shard has committed an
// ack. So the client's node keeps which messages were acknowledged, and sends them to each new
// leader until one reports that they are committed. tx.commit-ok and close-ok wait for that.
//
// A barrier to the only node of an unreplicated queue shows whether acks were lost with that node.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

class DetachedDeliveries;
class LateAcks;
class Peers;
class PublishConfirms;
class Sessions;
class Shards;

class AckBarriers {
public:
    AckBarriers(
        CoreContext& core, Sessions& sessions, Peers& peers, Shards& shards, LateAcks& late_acks,
        PublishConfirms& confirms, DetachedDeliveries& detached)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          shards_(shards),
          late_acks_(late_acks),
          confirms_(confirms),
          detached_(detached) {}

    // At the client's node.

    /// For all that the channel has done so far. `wait` may be null; it is refused if no receipt comes within kLeaderTimeout.
    void ask(ChannelState& channel, const RemoteWaitPtr& wait);
    /// Another node serves the shard. It has been told the publishes that have no answer.
    void ask_again(cluster::NodeId shard);
    /// Records an acknowledgement to a durable queue that is not replicated.
    void note_ack(const RemoteChannel::Place& place);
    /// Denies the client's next close-ok if `peer` may have lost acknowledgements of the shadow.
    void on_shadow_lost(const RemoteNode& peer, const Shadow& shadow);
    void take(RemoteNode& peer, const PeerAckBarrierDone& item);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

    // At the node that serves the shard.

    void take(const RemoteNode& peer, const PeerAckBarrier& item);
    void give(const Waiter::Receipt& receipt);

private:
    struct Question {
        PeerAckBarrier item;
        PeerDetached discarded;
        ChannelKey channel;
        /// The channel has neither confirms nor transactions.
        bool is_unconfirmed = false;
        /// It has acknowledgements, or an earlier one of its channel has.
        bool of_acks = false;
        /// They must not count without the transaction's publishes.
        bool of_transaction = false;
        std::vector<RemoteWaitPtr> waits;
        /// Monotonic: nobody waits for it any longer.
        Milliseconds until{0};
    };

    void ask_all();
    /// False: the server is of a version without receipts.
    bool send(const Question& question);
    void ask_homes();
    void give_when_committed(const Waiter::Receipt& receipt);
    void answer(const PeerAckBarrier& item, cluster::NodeId peer, std::uint64_t stream);
    /// Tells those who wait. Where it `ends`, the question is not asked again.
    void finish(std::uint64_t number, bool refused, bool ends);
    template <class Which>
    std::vector<std::uint64_t> numbers(Which&& which) const;

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    Shards& shards_;
    LateAcks& late_acks_;
    PublishConfirms& confirms_;
    DetachedDeliveries& detached_;
    /// Receipts that wait until rejected messages are read and dead-lettered.
    std::vector<Waiter::Receipt> parked_;
    /// Without a receipt, by their numbers.
    std::map<std::uint64_t, Question> questions_;
    std::uint64_t last_number_ = 0;
};

}  // namespace lvt::broker
