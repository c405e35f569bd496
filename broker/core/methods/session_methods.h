// SessionMethods: the opening and closing of connections and channels.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class BasicMethods;
class ClientLimits;
class ClusterChanges;
class Consumers;
class DirectReplies;
class RemoteQueues;
class Requeue;
class Sessions;
class Transactions;

class SessionMethods {
public:
    SessionMethods(
        CoreContext& core, Sessions& sessions, ClientLimits& client_limits, Consumers& consumers,
        Requeue& requeue, DirectReplies& replies, RemoteQueues& remote, ClusterChanges& changes,
        Transactions& transactions, BasicMethods& basic)
        : core_(core),
          sessions_(sessions),
          client_limits_(client_limits),
          consumers_(consumers),
          requeue_(requeue),
          replies_(replies),
          remote_(remote),
          changes_(changes),
          transactions_(transactions),
          basic_(basic) {}

    void perform(LaneIndex lane, OpenVhost& command);
    void perform(LaneIndex lane, OpenChannel& command);
    void perform(LaneIndex lane, CloseChannel& command);
    void perform(LaneIndex lane, PublishDiscarded& command);
    void perform(LaneIndex lane, ErrorAnswered& command);
    void perform(LaneIndex lane, CloseSession& command);
    void perform(LaneIndex lane, DeliveriesTaken& command);
    void tear_down(ChannelState& channel, const std::vector<SlotProgress>& progress);

private:
    void finish_session(SessionState& session, Ticket ticket);

    CoreContext& core_;
    Sessions& sessions_;
    ClientLimits& client_limits_;
    Consumers& consumers_;
    Requeue& requeue_;
    DirectReplies& replies_;
    RemoteQueues& remote_;
    ClusterChanges& changes_;
    Transactions& transactions_;
    BasicMethods& basic_;
};

}  // namespace lvt::broker
