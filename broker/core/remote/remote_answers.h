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

    Result<void> take(RemoteNode& peer, Deliver& item);
    Result<void> take(RemoteNode& peer, ShardDeliver& item);
    Result<void> take(RemoteNode& peer, GotMessage& item);
    Result<void> take(RemoteNode& peer, ShardGot& item);
    Result<void> take(RemoteNode& peer, NotLeader& item);
    Result<void> take(RemoteNode& peer, Reply& item);
    /// Queues that were deleted elsewhere may be gone here by now.
    void answer_gone();
    Result<void> take(RemoteNode& peer, ChannelFailed& item);
    Result<void> take(RemoteNode& peer, SessionFailed& item);
    Result<void> take(RemoteNode& peer, ChannelClosed& item);
    Result<void> take(RemoteNode& peer, SessionClosed& item);
    /// The node serves the shard no more: consumers go on at the next one.
    void detach_consumers(cluster::NodeId shard, const RemoteNode& before);
    /// Another node has taken over without its word, so it may hang. Clients that want nothing else of it do not wait for its answers.
    void leave_server(RemoteNode& before);
    Result<void> take(RemoteNode& peer, ConsumerCancelled& item);
    /// The stream to the node has ended.
    void lose_shadows(RemoteNode& peer);

private:
    static Shadow* find_shadow(RemoteNode& peer, SessionId id);
    ChannelState* client_of(RemoteNode& peer, SessionId session, ChannelId channel);
    void answer_asked(ChannelState& channel, std::unique_ptr<amqp::Method> method);
    void ask_next_leader(ChannelState& channel);
    void fail_asked(ChannelState& channel);
    void abandon(RemoteNode& peer, Shadow& shadow);
    bool goes_on(
        const ChannelKey& key, ConsumerSlot slot, const RemoteNode* cancelled_by = nullptr);
    /// It answers nothing any more.
    void lose_shadow(RemoteNode& peer, Shadow& shadow);
    void lose_place(RemoteNode& peer, const ChannelKey& key);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    PublishConfirms& confirms_;
    LeaderWait& leader_wait_;
    AckBarriers& ack_barriers_;
    ConsumerFailover& consumer_failover_;
    /// Channels that deleted a queue elsewhere which is still known here.
    std::vector<ChannelKey> awaiting_gone_;
};

}  // namespace lvt::broker
