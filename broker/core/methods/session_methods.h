// SessionMethods: how connections and channels begin and end: login, open, close, and what they leave behind.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class BasicMethods;
class ClientLimits;
class ClusterChanges;
class Consumers;
class DirectReplies;
class Requeue;
class RemoteQueues;
class LeaderWait;
class Sessions;
class Transactions;

class SessionMethods {
public:
    SessionMethods(
        CoreContext& core, Sessions& sessions, LeaderWait& awaited, BasicMethods& basic,
        RemoteQueues& remote, Consumers& consumers, Requeue& returns, DirectReplies& replies,
        ClientLimits& client_limits, Transactions& transactions, ClusterChanges& changes)
        : core_(core),
          sessions_(sessions),
          awaited_(awaited),
          basic_(basic),
          remote_(remote),
          consumers_(consumers),
          requeue_(returns),
          replies_(replies),
          client_limits_(client_limits),
          transactions_(transactions),
          changes_(changes) {}

    void perform(LaneIndex lane, Login& command);
    void perform(LaneIndex lane, OpenVhost& command);
    void perform(LaneIndex lane, OpenChannel& command);
    void perform(LaneIndex lane, CloseChannel& command);
    void perform(LaneIndex lane, CloseSession& command);
    void perform(LaneIndex lane, DeliveriesTaken& command);
    void tear_down(ChannelState& channel, const std::vector<SlotProgress>& progress);

private:
    void finish_session(SessionState& session, Ticket ticket);

    CoreContext& core_;
    Sessions& sessions_;
    LeaderWait& awaited_;
    BasicMethods& basic_;
    RemoteQueues& remote_;
    Consumers& consumers_;
    Requeue& requeue_;
    DirectReplies& replies_;
    ClientLimits& client_limits_;
    Transactions& transactions_;
    ClusterChanges& changes_;
};

}  // namespace lvt::broker
