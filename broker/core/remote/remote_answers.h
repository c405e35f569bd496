// RemoteAnswers: passes the deliveries and replies of session stubs at other nodes to the clients
// of this node, and handles the loss of such a node.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class AckBarriers;
class ConsumerFailover;
class LeaderWait;
class Peers;
class PublishConfirms;
class Sessions;

class RemoteAnswers {
public:
    RemoteAnswers(
        CoreContext& core, Sessions& sessions, Peers& peers, PublishConfirms& confirms,
        LeaderWait& leader_wait, AckBarriers& ack_barriers, ConsumerFailover& consumer_failover)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          confirms_(confirms),
          leader_wait_(leader_wait),
          ack_barriers_(ack_barriers),
          consumer_failover_(consumer_failover) {}

    Result<void> handle(RemoteNode& peer, Deliver& item);
    Result<void> handle(RemoteNode& peer, ShardDeliver& item);
    Result<void> handle(RemoteNode& peer, StreamStart& item);
    Result<void> handle(RemoteNode& peer, GotMessage& item);
    Result<void> handle(RemoteNode& peer, ShardGot& item);
    Result<void> handle(RemoteNode& peer, NotLeader& item);
    Result<void> handle(RemoteNode& peer, Reply& item);
    Result<void> handle(RemoteNode& peer, ChannelFailed& item);
    Result<void> handle(RemoteNode& peer, SessionFailed& item);
    Result<void> handle(RemoteNode& peer, ChannelClosed& item);
    Result<void> handle(RemoteNode& peer, SessionClosed& item);
    /// Detaches the shard's consumers from its former leader, so that they attach to the next one.
    void detach_consumers(cluster::NodeId shard, const RemoteNode& before);
    /// Abandons the session stubs that have no queue left at a former leader. It was replaced
    /// without resigning and may hang, so clients must not wait for its replies.
    void abandon_former_leader(RemoteNode& before);
    Result<void> handle(RemoteNode& peer, ConsumerCancelled& item);
    /// Drops all session stubs at a node whose stream has ended.
    void lose_stubs(RemoteNode& peer);

private:
    static Shadow* find_stub(RemoteNode& peer, SessionId id);
    ChannelState* client_of(RemoteNode& peer, SessionId session, ChannelId channel);
    void answer_asked(ChannelState& channel, std::unique_ptr<amqp::Method> method);
    void ask_next_leader(ChannelState& channel);
    void fail_asked(ChannelState& channel);
    void abandon(RemoteNode& peer, Shadow& stub);
    bool detach_consumer(
        const ChannelKey& key, ConsumerSlot slot, const RemoteNode* cancelled_by = nullptr);
    /// Releases all that waits for a session stub that will not reply any more.
    void lose_stub(RemoteNode& peer, Shadow& stub);
    void lose_place(RemoteNode& peer, const ChannelKey& key);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    PublishConfirms& confirms_;
    LeaderWait& leader_wait_;
    AckBarriers& ack_barriers_;
    ConsumerFailover& consumer_failover_;
};

}  // namespace lvt::broker
