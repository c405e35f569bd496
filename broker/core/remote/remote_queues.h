// RemoteQueues: forwards consume, get, ack and queue methods of this node's clients to the node
// that has the queue. There, ForwardedSessions runs them in a stub of the client's session. Slots,
// delivery indexes and consumer tags are the client's own, and are forwarded unchanged.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class AckBarriers;
class DetachedDeliveries;
class LeaderWait;
class Peers;
class Sessions;

class RemoteQueues {
public:
    RemoteQueues(
        CoreContext& core, Sessions& sessions, Peers& peers, LeaderWait& leader_wait,
        DetachedDeliveries& detached, AckBarriers& ack_barriers)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          leader_wait_(leader_wait),
          detached_(detached),
          ack_barriers_(ack_barriers) {}

    // `silent`: the client wants no answer.
    Done declare(ChannelState& channel, const QueueEntry& queue, bool silent);
    Done purge(ChannelState& channel, const QueueEntry& queue, bool silent);
    Done remove(ChannelState& channel, const QueueEntry& queue, const amqp::QueueDelete& method);
    Done get(ChannelState& channel, const QueueEntry& queue, const amqp::BasicGet& method);
    Done consume(ChannelState& channel, const QueueEntry& queue, const Consume& command);
    /// See LeaderWait::wait_for_deletion().
    bool wait_for_deletion(
        ChannelState& channel, const QueueEntry& queue, const amqp::Method& method);
    /// Opens the channel's stub at the queue's node. Returns null if that node is unreachable.
    RemoteChannel::Place* reach(ChannelState& channel, const QueueEntry& queue);

    // These need channel.remote, or session.remote.

    /// False where it does not consume elsewhere.
    bool cancel(ChannelState& channel, Cancel& command);
    /// What a consumer here in a slot that was one elsewhere has to forget.
    static void consumes_here(ChannelState& channel, ConsumerSlot slot);
    /// True where all of it is done with. What basic.get brought may be from here and from elsewhere.
    bool settle(ChannelState& channel, const Settle& command);
    /// In a transaction what it is to settle stays where it is, so ranges go back one by one.
    void recover(ChannelState& channel, const Recover& command);
    void qos(ChannelState& channel, const amqp::BasicQos& method);
    /// What its client has taken is credit again where it came from.
    void grant(SessionState& session, std::uint64_t bytes);
    /// The channel ends here, so it does elsewhere.
    void close(ChannelState& channel, const std::vector<SlotProgress>& progress);
    /// True where other nodes have to answer first: then `then` happens when they have.
    bool ends_elsewhere(ChannelState& channel, Waiter then);
    bool ends_elsewhere(SessionState& session, Ticket ticket);

private:
    Shadow& open_shadow(SessionState& session, RemoteNode& peer);
    void tell_method(const RemoteChannel::Place& place, amqp::Method method);
    template <class M>
    void await_answer(
        ChannelState& channel, RemoteNode& peer, storage::QueueUid queue, bool silent);
    /// Its shadow at the queue's home carries it out. `silent`: the client wants no answer.
    template <class M>
    Done ask_home(ChannelState& channel, const QueueEntry& queue, M method, bool silent);
    void note_settled(ChannelState& channel, const Settle& command);
    /// Forwards `command` to the shadow at `place`, which is null if its node is lost.
    void forward_settle(
        ChannelState& channel, const RemoteChannel::Place* place, storage::QueueUid uid,
        Settle command);
    /// Gives back all deliveries of the slot from `first` on, which the client will never settle.
    void release_from(ChannelState& channel, ConsumerSlot slot, DeliveryIndex first);
    static DeliveryIndex index_there(
        const RemoteChannel& remote, ConsumerSlot slot, DeliveryIndex index);
    static std::vector<SlotProgress> progress_at(
        const RemoteChannel& remote, const RemoteChannel::Place& place,
        const std::vector<SlotProgress>& all);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    LeaderWait& leader_wait_;
    DetachedDeliveries& detached_;
    AckBarriers& ack_barriers_;
};

}  // namespace lvt::broker
