// LeaderWait: parks the commands for a replicated queue while its shard has no leader. They resume
// when a leader is elected, which takes about a second, and fail after kLeaderTimeout.
#pragma once

#include "broker/core/context/flow_control.h"
#include "broker/core/context/permission_check.h"

#include <optional>
#include <vector>

namespace lvt::broker {

class ForwardedSessions;
class Peers;
class PublishRetries;
class Sessions;

class LeaderWait {
public:
    LeaderWait(
        CoreContext& core, Sessions& sessions, Peers& peers, FlowControl& flow_control,
        ForwardedSessions& forwarded_sessions, PublishRetries& retries)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          flow_control_(flow_control),
          forwarded_sessions_(forwarded_sessions),
          retries_(retries) {}

    /// The command, which is about the queue, waits. An error where it cannot: there is none, or it has waited for too long.
    Done wait(ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command);
    void wait(ChannelState& channel, LaneCommand command);
    /// True where the publish waits: nobody serves one of its queues.
    bool wait(ChannelState& channel, const Route& route, Publish& command);
    /// The same of tx.commit.
    bool wait_with_commit(ChannelState& channel);
    /// True where the connection's end waits: it would take publishes along.
    bool wait_with_close(SessionState& session, CloseSession& command);
    /// Returns true, and parks `method`, if the cluster is about to delete `queue` because it is
    /// exclusive or non-durable and its node is down. The method then finds the name free.
    bool wait_for_deletion(
        ChannelState& channel, const QueueEntry& queue, const amqp::Method& method);

    /// Somebody serves what nobody did.
    void wake();
    /// The same with the next timer: somebody may do so already.
    void wake_soon() { wakes_ = true; }
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

private:
    /// Null: it is gone.
    bool takes_publishes(const QueueEntry* queue) const;

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    FlowControl& flow_control_;
    ForwardedSessions& forwarded_sessions_;
    PublishRetries& retries_;
    bool wakes_ = false;
    /// When the methods that wait for a deletion run again.
    std::optional<Milliseconds> retry_at_;
};

}  // namespace lvt::broker
