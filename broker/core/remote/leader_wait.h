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

    /// Parks a command for the queue. Returns an error if there is no command to park, or if the
    /// channel has waited too long.
    Done wait(ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command);
    void wait(ChannelState& channel, LaneCommand command);
    /// Returns true if a publish must wait, because a queue of its route is closed or has no
    /// leader.
    bool must_wait(const ChannelState& channel, const Route& route) const;
    /// Parks such a publish, and stops reading its connection.
    void wait_with_publish(ChannelState& channel, LaneCommand command, const Route& route);
    /// Returns true, and parks tx.commit, if one of the transaction's queues has no leader.
    bool wait_with_commit(ChannelState& channel);
    /// Returns true if the channel is forwarded, and has its client's node run its method again.
    bool return_to_origin(const ChannelState& channel);
    /// Returns true, and parks `method`, if the cluster is about to delete `queue` because it is
    /// exclusive or non-durable and its node is down. The method then finds the name free.
    bool wait_for_deletion(
        ChannelState& channel, const QueueEntry& queue, const amqp::Method& method);

    /// Resumes the channels that wait for a shard leader.
    void wake();
    /// Resumes them with the next timer, since the shard may have a leader already.
    void wake_soon() { wakes_ = true; }
    void on_timer();
    std::optional<Milliseconds> next_deadline() const;

private:
    /// `queue` is null if it has been deleted.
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
