// FlowControl: decides which connections are not read, and is the only sender of Throttle.
//
// A connection is read again when the last of its reasons (ThrottleReason) has ended. Publishers
// that an alarm blocks are also notified, named in the log, and nacked after a timeout.
//
// Workers: a worker's acks wait for its results, so blocking these would keep it from ending the
// alarm. During any alarm, a connection may publish as much as the deliveries that it holds or
// gets, while the room that is kept for results lasts. A result is charged once, however often it
// has to wait.
//
// Pacing: a publisher of small messages outruns even the fastest consumer that acknowledges,
// because it needs no round trips. The backlog then leaves the processor's caches, which slows the
// consumer further. So the publisher pauses for a few milliseconds while fast consumers catch up.
// Slow consumers pause no publisher.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/peer/peer_item.h"

#include <algorithm>
#include <optional>
#include <vector>

namespace lvt::broker {

class Peers;
class Sessions;

/// Jobs and results are compared by their bodies, of which an empty one counts too.
inline std::uint64_t work_bytes(const Message& message) { return message.body().size() + 1; }

/// Must be called for each delivery to a client of this node.
inline void count_job(CoreContext& core, SessionState& session, const Message& job) {
    session.job_bytes = std::max(session.job_bytes, work_bytes(job));
    if (!core.alarm.any()) [[likely]]
        return;
    session.result_bytes += session.job_bytes;
    core.has_blocked_worker |= session.blocked;
}

class FlowControl {
public:
    FlowControl(CoreContext& core, Sessions& sessions, Peers& peers)
        : core_(core), sessions_(sessions), peers_(peers) {}

    /// Adds or removes one reason not to read the connection.
    void set(SessionState& session, ThrottleReason reason, bool on);

    void on_alarm(AlarmState alarm);
    /// Reports this node's alarm to another node.
    void send_alarm(RemoteNode& peer) const;
    /// Returns false, and does nothing, unless the item reports the alarm of that node.
    bool take_alarm(RemoteNode& peer, const PeerItem& item);
    /// Combines the alarms of all nodes again, after one of them may have changed. As in RabbitMQ,
    /// an alarm on any node blocks publishers.
    void refresh();

    /// Returns true if the publish may run now. Otherwise it has been parked or nacked.
    template <class Command>
    bool admits(ChannelState& channel, Command& command) {
        check_resources(*channel.session, command);
        return !holds_back(channel, command);
    }
    /// Blocks or throttles the connection if the publish lacks memory or disk space.
    void check_resources(SessionState& session, Publish& command) {
        if (core_.is_short(*command.message)) [[unlikely]]
            on_shortage(session, command);
    }
    /// Returns true if the connection is blocked. The publish is then parked until the alarm ends,
    /// or nacked if the session has asked for that.
    template <class Command>
    bool holds_back(ChannelState& channel, Command& command) {
        // RabbitMQ stops reading between header and body.
        if (!channel.session->blocked || command.message->body().empty()) [[likely]]
            return false;
        hold_back(channel, std::move(command));
        return true;
    }
    /// Stops reading the connection if a queue of the route lags, until that queue has caught up.
    void hold_back_if_behind(SessionState& session, const Route& route);
    /// Stops reading the connection until the disk and the other nodes have caught up.
    void throttle(SessionState& session);

    /// Returns true if a connection may be blocked or throttled.
    bool holds_any() const { return any_; }
    /// Resumes the connections whose reason to wait has ended.
    void release_if_any() {
        if (any_) release();
    }
    /// Nacks the publishes that an alarm has blocked for too long.
    void nack_overdue();

    /// A batch with this many commands may cause pacing.
    static constexpr std::size_t kFloodCommands = 150;
    /// The connection has sent a large batch, whose last publish went to this queue alone.
    void on_flood(SessionState& session, const Queue& queue);
    /// Ends the pauses whose consumers have caught up, or whose time is over.
    void end_turn() {
        if (!pauses_.empty()) end_pauses();
    }
    /// Returns true if consumers have just caught up with a paced publisher.
    bool pacing_works() const { return core_.now.monotonic < pacing_works_until_; }

    std::optional<Milliseconds> next_deadline() const;

private:
    struct Pause {
        LaneIndex lane = 0;
        SessionId session;
        storage::QueueUid queue;
        /// This was the queue's count of acks when the pause began.
        std::uint64_t acks = 0;
        Milliseconds until{0};
    };

    void end_pauses();
    void on_shortage(SessionState& session, Publish& command);
    void hold_back(ChannelState& channel, LaneCommand command);
    /// Returns what the publish costs the connection as a result, or nothing if it must wait.
    std::optional<std::uint64_t> cost_of_result(
        const SessionState& session, const Publish& command) const;
    bool has_admissible_result(const SessionState& session) const;
    /// Returns true, and charges the connection, if the publish passes the alarm as a result.
    bool admits_result(SessionState& session, Publish& command) const;
    void block(SessionState& session);
    void release();
    void nack_overdue(const ChannelKey& key);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    /// The current alarm of this node or another one has begun at this monotonic time.
    Milliseconds alarm_since_{0};
    bool any_ = false;
    /// The next check for overdue publishers is due at this time.
    std::optional<Milliseconds> next_nacks_;
    // These count the blocked publishers and the nacks of the current alarm.
    std::uint64_t blocked_ = 0;
    std::uint64_t nacks_ = 0;

    std::vector<Pause> pauses_;
    Milliseconds pacing_works_until_{0};
    /// This counts the consecutive pauses during which consumers were slow.
    int failed_pauses_ = 0;
    Milliseconds next_pause_{0};
};

}  // namespace lvt::broker
