// ForwardedSessions: runs the commands that clients of other nodes send to queues of this node,
// such as consume, get and ack, and sends the effects back.
//
// A forwarded session is an ordinary session in a lane of its own, so its acks are applied by
// delivery/settlement like any others. It has all permissions, because the client's node has
// checked them.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class DirectReplies;
class Sessions;

class ForwardedSessions {
public:
    ForwardedSessions(CoreContext& core, Sessions& sessions, DirectReplies& replies)
        : core_(core), sessions_(sessions), replies_(replies) {}

    Result<void> handle(RemoteNode& peer, OpenShadow& item);
    Result<void> handle(RemoteNode& peer, OpenChannel& item);
    Result<void> handle(RemoteNode& peer, CloseChannel& item);
    Result<void> handle(RemoteNode& peer, Perform& item);
    Result<void> handle(RemoteNode& peer, JoinGroup& item);
    Result<void> handle(RemoteNode& peer, LeaveGroup& item);
    Result<void> handle(RemoteNode& peer, StopDeliveries& item);
    Result<void> handle(RemoteNode& peer, Cancel& item);
    Result<void> handle(RemoteNode& peer, Recover& item);
    Result<void> handle(RemoteNode& peer, Settle& item);
    Result<void> handle(RemoteNode& peer, DeliveriesTaken& item);
    Result<void> handle(RemoteNode& peer, CloseSession& item);
    Result<void> handle(RemoteNode& peer, Consume& item);
    Result<void> handle(RemoteNode& peer, Attach& item);
    Result<void> handle(RemoteNode& peer, StreamAttach& item) { return handle(peer, item.attach); }
    Result<void> handle(RemoteNode& peer, PeerDirectReply& item);
    /// Sends the turn's effects for forwarded sessions to their nodes.
    void send_forwarded_effects();
    /// Tells the client's node to retry at the queue's next leader. Returns false if that node's
    /// stream has ended.
    bool send_not_leader(const ChannelState& channel);
    /// Tells the client's node where the new consumer of a stream starts.
    void send_stream_start(const Consumer& consumer);
    /// Ends the forwarded sessions of a node whose stream has ended.
    void end_guests(RemoteNode& peer);
    /// Ends all forwarded sessions, because this node is stopping.
    void end_guests();

private:
    SessionState* find_forwarded(const RemoteNode& peer, SessionId theirs);
    template <class Command>
    Result<void> handle_command(RemoteNode& peer, Command& command);
    void end_forwarded(SessionId id);
    template <class Effect>
    void send_effect(const Guest& forwarded, Effect& effect);

    CoreContext& core_;
    Sessions& sessions_;
    DirectReplies& replies_;
    /// The origin of each forwarded session, by its slot in the lane.
    std::vector<Guest> slots_;
    std::vector<std::uint32_t> free_slots_;
    std::uint32_t last_epoch_ = 0;
};

}  // namespace lvt::broker
