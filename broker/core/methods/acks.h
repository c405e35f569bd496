// Acks: basic.ack, basic.nack and basic.reject. An ack for a queue of this node is applied by
// delivery/settlement. Any other ack is forwarded by remote/remote_queues, and arrives in this same
// class at the queue's node, as a command of a forwarded session (remote/forwarded_sessions).
//
// CommandOrder keeps an ack behind the publishes of its connection until these have run. In a
// cluster they may then still be on their way to another log than that of the acknowledged message.
// So the ack is held until those logs have stored them, and becomes a requeue if one of them fails.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Peers;
class RemoteQueues;
class Sessions;
class Settlement;
class Streams;

/// Returns the queue of a delivery, or an empty ID if the channel does not hold it.
storage::QueueUid source_of(ChannelState& channel, ConsumerSlot slot, DeliveryIndex index);

inline amqp::AmqpError earlier_publish_failed() {
    return {
        amqp::ReplyCode::precondition_failed, "an earlier publish of the connection has failed"};
}

class Acks {
public:
    Acks(
        CoreContext& core, Sessions& sessions, Peers& peers, Settlement& settlement,
        Streams& streams, RemoteQueues& remote)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          settlement_(settlement),
          streams_(streams),
          remote_(remote) {}

    /// Buffers the command in a transaction, and spreads one for many messages over several turns.
    void perform(ChannelState& channel, Settle& command);
    /// Settles the messages at once, here or at the node that has their queue.
    void settle(ChannelState& channel, const Settle& command);
    /// Returns true, and parks tx.commit, until the connection's earlier publishes are stored.
    bool hold_commit(ChannelState& channel);
    bool holds_any() const { return !holding_.empty(); }
    /// Settles the held acks whose publishes are stored.
    void release();
    /// The publishes that the log has not answered have failed.
    void on_failure(cluster::NodeId log);

private:
    /// Returns false if it has parked the command behind a publish. See CommandOrder.
    bool put_in_order(ChannelState& channel, Settle& command);
    /// Returns true if the ack must wait, and keeps it in that case.
    bool hold(ChannelState& channel, const std::optional<Settle>& command);
    bool is_stored(const LoggedPublish& publish) const;
    /// Makes the log commit at once what nobody has awaited so far.
    void hurry(cluster::NodeId log);
    /// Returns true if the channel holds no acks any more.
    bool release(ChannelState& channel);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    Settlement& settlement_;
    Streams& streams_;
    RemoteQueues& remote_;
    /// These channels hold acks. Some may be closed by now.
    std::vector<ChannelKey> holding_;
};

}  // namespace lvt::broker
