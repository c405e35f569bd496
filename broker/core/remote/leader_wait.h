// LeaderWait: channels whose next command is about a replicated queue that nobody serves just now. It is carried out when somebody does: the
// nodes that keep the queue elect another one within a second.
#pragma once

#include "broker/core/context/flow_control.h"
#include "broker/core/context/permission_check.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class ForwardedSessions;
class Peers;
struct ReplicationEvents;
class Sessions;

class LeaderWait {
public:
    LeaderWait(
        CoreContext& core, FlowControl& held, Sessions& sessions, Peers& peers,
        ForwardedSessions& guests, ReplicationEvents& replication)
        : core_(core),
          held_(held),
          sessions_(sessions),
          peers_(peers),
          guests_(guests),
          replication_(replication) {}

    bool empty() const { return waiting_.empty(); }
    /// The command, which is about the queue, waits. An error where it cannot: there is none, or it has waited for too long.
    Done wait(ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command);
    void wait(ChannelState& channel, LaneCommand command);
    /// True where the publish waits: nobody serves one of its queues.
    bool wait(ChannelState& channel, const Route& route, Publish& command);
    /// The same of tx.commit.
    bool wait_with_commit(ChannelState& channel);
    /// True where the connection's end waits: it would take publishes along.
    bool wait_with_close(const SessionState& session, CloseSession& command);

    /// Somebody serves what nobody did.
    void wake();
    /// The same with the next timer: somebody may do so already.
    void wake_soon() { wakes_ = true; }
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

private:
    /// Null: it is gone.
    bool takes_publishes(const QueueEntry* queue) const;
    void run_closes();

    CoreContext& core_;
    FlowControl& held_;
    Sessions& sessions_;
    Peers& peers_;
    ForwardedSessions& guests_;
    ReplicationEvents& replication_;
    std::vector<ChannelKey> waiting_;
    std::vector<std::pair<LaneIndex, CloseSession>> closes_;
    bool wakes_ = false;
};

}  // namespace lvt::broker
