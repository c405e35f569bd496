// RemoteQueues: forwards consume, get, ack and queue methods of this node's clients to the node
// that has the queue. There, ForwardedSessions runs them in a stub of the client's session. Slots,
// delivery indexes and consumer tags are the client's own; only a basic.get or a failover
// renumbers indexes.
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

    // In these functions, `silent` means that the client wants no reply.
    Done declare(ChannelState& channel, const QueueEntry& queue, bool silent);
    Done purge(ChannelState& channel, const QueueEntry& queue, bool silent);
    Done remove(ChannelState& channel, const QueueEntry& queue, const amqp::QueueDelete& method);
    Done leave_group(ChannelState& channel, const QueueEntry& queue);
    Done get(ChannelState& channel, const QueueEntry& queue, const amqp::BasicGet& method);
    Done consume(ChannelState& channel, const QueueEntry& queue, const Consume& command);
    /// Stops the consumers at other nodes, and cancels those that need no acknowledgement.
    void stop_consumers(SessionState& session);
    /// Stops the deliveries from other nodes for good. Unlike a cancel, that deletes no queue.
    void stop_deliveries(ChannelState& channel);
    /// See LeaderWait::return_to_origin().
    bool return_to_origin(const ChannelState& channel);
    /// See LeaderWait::wait_for_deletion().
    bool wait_for_deletion(
        ChannelState& channel, const QueueEntry& queue, const amqp::Method& method);
    /// Opens the channel's stub at the queue's node. Returns null if that node is unreachable.
    RemoteChannel::Place* reach(ChannelState& channel, const QueueEntry& queue);

    // The following functions require channel.remote or session.remote.

    /// Returns false if the consumer is not at another node.
    bool cancel(ChannelState& channel, Cancel& command);
    /// Clears the remote state of a slot that a local consumer is about to use.
    static void consumes_here(ChannelState& channel, ConsumerSlot slot);
    /// Returns true if nothing is left to settle locally. Deliveries of basic.get may be a mix of
    /// local and remote ones.
    bool settle(ChannelState& channel, const Settle& command);
    /// In a transaction, the messages that it settles are left out, so ranges are requeued one by
    /// one.
    void recover(ChannelState& channel, const Recover& command);
    void qos(ChannelState& channel, const amqp::BasicQos& method);
    /// Returns the credit for bytes that the client has received to the nodes that sent them.
    void grant(SessionState& session, std::uint64_t bytes);
    /// Closes the channel's stubs at other nodes.
    void close(ChannelState& channel, const std::vector<SlotProgress>& progress);
    /// Returns true if other nodes must reply first. `then` runs when they have.
    bool ends_elsewhere(ChannelState& channel, Waiter then);
    bool ends_elsewhere(SessionState& session, Ticket ticket);

private:
    Shadow& open_stub(SessionState& session, RemoteNode& peer);
    void send_method(const RemoteChannel::Place& place, amqp::Method method);
    template <class M>
    void await_answer(
        ChannelState& channel, RemoteNode& peer, storage::QueueUid queue, bool silent);
    /// Runs the method in the session stub at the queue's node. `silent` suppresses the reply.
    template <class M>
    Done forward_method(ChannelState& channel, const QueueEntry& queue, M method, bool silent);
    void note_settled(ChannelState& channel, const Settle& command);
    /// Forwards `command` to the session stub at `place`, which is null if its node is lost.
    void forward_settle(
        ChannelState& channel, const RemoteChannel::Place* place, storage::QueueUid uid,
        Settle command);
    /// Releases all deliveries of the slot from `first` on, which the client will never settle.
    void release_from(ChannelState& channel, ConsumerSlot slot, DeliveryIndex first);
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
