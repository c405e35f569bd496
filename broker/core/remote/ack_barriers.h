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
class Peers;
class PublishConfirms;
class Sessions;
class Shards;

class AckBarriers {
public:
    AckBarriers(
        CoreContext& core, Sessions& sessions, Peers& peers, Shards& shards,
        PublishConfirms& confirms, DetachedDeliveries& detached)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          shards_(shards),
          confirms_(confirms),
          detached_(detached) {}

    // These functions run at the client's node.

    /// Sends barriers for all that the channel has done so far. `wait` may be null. It fails if a
    /// barrier gets no reply within kLeaderTimeout.
    void ask(ChannelState& channel, const RemoteWaitPtr& wait);
    /// Resends the shard's barriers to its new leader. Requires that the unanswered publishes have
    /// been resent.
    void resend_barriers(cluster::NodeId shard);
    /// Forgets all acks that the shard has not committed, because publishes before them have
    /// failed.
    void give_up(cluster::NodeId shard);
    /// Records an acknowledgement to a durable queue that is not replicated.
    void note_ack(const RemoteChannel::Place& place);
    /// If `peer` may have lost acknowledgements of the session stub, the client's next close gets
    /// error 320 instead of close-ok.
    void on_stub_lost(const RemoteNode& peer, const Shadow& stub);
    void handle(RemoteNode& peer, const PeerAckBarrierDone& item);
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

    // These functions run at the shard's leader.

    void handle(const RemoteNode& peer, const PeerAckBarrier& item);
    void reply(const Waiter::Receipt& receipt);

private:
    struct Barrier {
        PeerAckBarrier item;
        PeerDetached discarded;
        ChannelKey channel;
        /// The channel has neither confirms nor transactions.
        bool is_unconfirmed = false;
        /// This barrier or an earlier one of its channel covers acknowledgements.
        bool of_acks = false;
        /// The acknowledgements must not take effect without the transaction's publishes.
        bool of_transaction = false;
        std::vector<RemoteWaitPtr> waits;
        /// The monotonic time at which the waits fail.
        Milliseconds until{0};
    };

    void send_all();
    void send(const Barrier& barrier);
    void send_owner_barriers();
    void reply_when_committed(const Waiter::Receipt& receipt);
    void answer(const PeerAckBarrier& item, cluster::NodeId peer, std::uint64_t stream);
    /// Completes the barrier's waits. If `ends` is set, the barrier is never resent.
    void finish(std::uint64_t number, bool refused, bool ends);
    template <class Which>
    std::vector<std::uint64_t> numbers(Which&& which) const;

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    Shards& shards_;
    PublishConfirms& confirms_;
    DetachedDeliveries& detached_;
    /// These replies wait until their messages are read and settled.
    std::vector<Waiter::Receipt> parked_;
    /// The unanswered barriers, by number.
    std::map<std::uint64_t, Barrier> barriers_;
    std::uint64_t last_number_ = 0;
};

}  // namespace lvt::broker
