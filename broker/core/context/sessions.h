// Sessions: the connections and channels that the core knows, and the order of their commands.
//
// A channel that waits for a reply, or whose command is parked, defers all later commands. A turn
// has time for a limited amount of work. A command that does not fit yields: it is parked, its
// connection is not read, and the connections that have yielded resume in rotation.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <functional>
#include <map>
#include <memory>
#include <vector>

namespace lvt::broker {

// These are the reasons for Sessions::deny_close.
inline constexpr const char* kPublishesInDoubt = "published messages may not have been stored";
inline constexpr const char* kAcksInDoubt = "acknowledged messages may be delivered again";
inline constexpr const char* kNotDeleted = "a queue was not deleted";
inline constexpr const char* kNotPurged = "a queue may not have been purged";
inline constexpr const char* kRemovalInDoubt = "a purge or deletion may have run too late";

/// Returns true if the client awaits only close-ok. It would miss the error of a method with
/// no-wait, so the publishes and acks behind that method must still run.
bool awaits_only_close(const SessionState& session);
/// Drops the deferred acks and commits, which would remove a job whose result may be lost.
void drop_acks_and_commits(ChannelState& channel);
/// Drops only the acks, because the commits also store publishes. Returns true if one was deferred.
bool drop_acks(ChannelState& channel);

class Sessions;

/// Denies the close if the channel's deferred commands are dropped, because a client that has sent
/// connection.close does not learn of the error.
void deny_close_for_deferred(Sessions& sessions, const ChannelState& channel);

class SessionListener {
public:
    /// Executes the command now.
    virtual void perform(LaneIndex lane, LaneCommand& command) = 0;
    /// The channel ends before a close from its lane has run. The listener must release its
    /// consumers and messages.
    virtual void on_channel_ended(ChannelState& channel) = 0;
    /// The connection has begun or ceased to have commands that wait for a later turn.
    virtual void on_yield(SessionState& session, bool waits) = 0;
    /// The client has left, but its close has to wait.
    virtual void on_client_gone(SessionState& session) = 0;
    /// Returns true, and pauses the channel, if its next command depends on its ChangePipeline.
    virtual bool wait_for_pipeline(ChannelState& channel) = 0;

protected:
    ~SessionListener() = default;
};

/// Holds a connection.close that has to wait.
struct ParkedClose {
    LaneIndex lane = 0;
    CloseSession command;
    /// These were the monotonic time and SessionState::last_proposal when the close was parked.
    Milliseconds since{0};
    std::uint64_t proposal = 0;
    /// LeaderWait has last searched the session's deferred commands at this time.
    Milliseconds searched_at = since;
    /// That search has found that the close must not wait any longer.
    bool is_late = false;
    /// A search has found at this time that the client awaits no close-ok.
    std::optional<Milliseconds> exited_at{};
};

class Sessions {
public:
    using ByLane = std::vector<std::vector<std::unique_ptr<SessionState>>>;

    Sessions(CoreContext& core, std::size_t lanes, SessionListener& listener);

    /// Returns the sessions by lane and slot. A free slot is null.
    const ByLane& all() const { return sessions_; }
    /// Calls visit(ChannelState&), which must not end a channel.
    template <class Visit>
    void for_each_channel(Visit&& visit) const {
        for (const auto& lane : sessions_) {
            for (const auto& session : lane) {
                if (!session) continue;
                for (const auto& [id, channel] : session->channels) visit(*channel);
            }
        }
    }
    SessionState* find(LaneIndex lane, SessionId id) {
        auto& slots = sessions_[lane];
        if (id.slot >= slots.size() || !slots[id.slot] || slots[id.slot]->id != id) return nullptr;
        return slots[id.slot].get();
    }
    ChannelState* find_channel(const ChannelKey& key);
    /// Returns the channel of a command, or null if it has ended or its connection is closing.
    ChannelState* addressed(LaneIndex lane, SessionId id, ChannelId channel) {
        SessionState* const session = find(lane, id);
        return session && !session->closing ? session->channel(channel) : nullptr;
    }
    /// Returns the lane of forwarded sessions, which is the last one.
    LaneIndex forwarded_lane() const { return static_cast<LaneIndex>(sessions_.size() - 1); }
    bool is_forwarded(const SessionState& session) const {
        return session.lane == forwarded_lane();
    }
    /// Returns true if the session is never refused memory, because it belongs to the broker or its
    /// operator, or because another node has admitted its client.
    bool is_always_admitted(const SessionState& session) const {
        return session.internal || session.moves_in() || is_forwarded(session);
    }
    /// Returns the bytes of the unacknowledged messages that clients have from basic.get.
    std::uint64_t got_bytes() const { return got_bytes_; }

    // The following functions begin and end sessions and channels.

    SessionState& add(LaneIndex lane, SessionId id);
    ChannelState& add_channel(SessionState& session, ChannelId id);
    /// Adds the connection to the virtual host, until leave() is called.
    void join(SessionState& session, VirtualHost& vhost);
    void leave(SessionState& session);
    /// Frees the channel number for another channel.
    void retire_channel(SessionState& session, ChannelId id);
    /// These reply to the close of a channel and of a connection.
    void finish_channel(const ChannelKey& key);
    void forget_session(const ChannelKey& key);
    /// Closes the channel or its connection, as the error demands.
    void fail(ChannelState& channel, amqp::AmqpError error);
    /// Closes the channel because its transaction may be incomplete.
    void fail_transaction(ChannelState& channel);
    /// Ends the connection with this error. A session that has a will can still publish it.
    void dismiss(SessionState& session, amqp::AmqpError error);
    /// Dismisses the connection with 320 CONNECTION_FORCED and this reason.
    void force_close(SessionState& session, Bytes reason);
    /// Does the same, unless the client's own close waits with a ChangePipeline, which then runs to
    /// its end. Of any other waiting close, the publishes still run.
    void close_for_operator(SessionState& session, Bytes reason);
    /// Records that the channel's connection must not get another close-ok. `reason` is a literal.
    /// A connection that imports messages ends at once.
    void deny_close(const ChannelKey& key, const char* reason);
    /// Ends the connection because its publish without a confirm was not committed.
    void fail_unconfirmed(const ChannelKey& key);
    void end_turn() { failed_channels_.clear(); }

    // Sends a reply at once.

    template <class M>
    void reply(ChannelState& channel, M method);
    /// Sends a reply when everything that has been added to commits so far is durable.
    template <class M>
    void reply_when_durable(ChannelState& channel, M method);
    /// Replies to a request that needs no change. If the object is `durable`, it may have been
    /// created a moment ago, so the reply and the channel's close wait until it is on disk.
    template <class M>
    void reply_unchanged(ChannelState& channel, bool durable, bool no_wait, M method);

    // The following functions keep the commands of a channel in order.

    CommandOrder& order() { return order_; }
    const CommandOrder& order() const { return order_; }
    /// Resumes the channels whose acks have waited for the publishes of other channels.
    void resume_ordered();
    /// Executes a command as if the lane had sent it.
    void perform(LaneIndex lane, LaneCommand command) { listener_.perform(lane, command); }
    /// Defers the channel's further commands until resume().
    void pause(ChannelState& channel) { channel.waiting = true; }
    void resume(ChannelState& channel);
    /// Defers the command if its channel is paused, and returns whether it did.
    template <class Command>
    bool deferred(ChannelState& channel, Command& command);
    void run_deferred(ChannelState& channel);
    /// Runs the commands that precede the connection's close, and drops those that would wait.
    void drain_deferred(SessionState& session);
    /// Drops the removals behind a conditional deletion whose result a close does not wait for.
    /// A deletion with if-empty stays, because it guards itself.
    void drop_guarded(ChannelState& channel);
    /// Drops the removals behind a guard whose node was lost, and denies the close if it had any.
    void drop_removals(ChannelState& channel);
    /// Cuts the script of an AMQP client whose close waits down to its publishes, because their job
    /// may have been acknowledged on another channel. Returns true if a publish is left.
    bool keep_only_publishes(ChannelState& channel);
    /// Pauses the channel. resume() runs the command again, ahead of the deferred ones.
    void park(ChannelState& channel, LaneCommand command, ParkReason reason);
    /// Parks the command until the queue can deliver, or has read messages from the store.
    void wait_for_queue(ChannelState& channel, Queue& queue, LaneCommand command);
    /// Parks the command for a later turn. Returns false, and leaves it alone, while draining.
    template <class Command>
    bool yield(ChannelState& channel, Command& command) {
        if (!draining_) park(channel, std::move(command), ParkReason::turn);
        return !draining_;
    }
    bool has_yielded() const { return !yielded_.empty(); }
    /// Resumes the connections that wait for a turn, as far as this turn has time.
    void resume_yielded();

    void park_close(SessionState& session, CloseSession command, ParkReason reason);
    bool has_parked_closes() const { return !closes_.empty(); }
    /// Returns true if the parked closes may be checked now. A check visits them all, so the pause
    /// after it grows with their number.
    bool begin_close_check();
    /// Returns the end of that pause if a check has been skipped during it.
    std::optional<Milliseconds> skipped_close_check() const { return skipped_close_check_; }
    /// Runs the closes with this reason again, or only those for which `is_due` returns true.
    void resume_closes(
        ParkReason reason, const std::function<bool(ParkedClose&)>& is_due = nullptr);
    /// Returns the time when the oldest close with this reason was parked.
    std::optional<Milliseconds> oldest_close(ParkReason reason) const;

    /// Returns true while a channel or its connection ends. Commands do not yield then.
    bool is_draining() const { return draining_; }
    /// Calls work(), during which is_draining() holds.
    template <class Work>
    void at_once(Work&& work) {
        const bool outer = std::exchange(draining_, true);
        work();
        draining_ = outer;
    }

private:
    void defer(ChannelState& channel, LaneCommand command);
    void drain_deferred(SessionState& session, ChannelId id);
    /// Returns true if the first command is a publish of a closing client that lacks a leader. It
    /// then runs without that wait, which would delay the removals behind it and the close.
    bool pass_leader_wait(ChannelState& channel);
    /// Moves a will that waits in the channel to a new one, where its own permission decides.
    void keep_will(ChannelState& failed);
    template <class M>
    void reply_after(ChannelState& channel, Ticket ticket, M method);
    void fail_channel(ChannelState& channel, amqp::AmqpError error);
    void await_turn(SessionState& session);
    void resume_yielded(SessionState& session);

    CoreContext& core_;
    SessionListener& listener_;
    std::uint64_t last_incarnation_ = 0;
    /// The channels refer to these two, which must outlive them.
    CommandOrder order_;
    std::uint64_t got_bytes_ = 0;
    /// This counts the channels of the broker's own sessions.
    Turnover internal_channels_;
    /// These channels have failed in this turn, and are destroyed at its end.
    std::vector<std::map<ChannelId, std::unique_ptr<ChannelState>>::node_type> failed_channels_;
    ByLane sessions_;
    /// These sessions have channels that wait for a turn. Some may be closed by now.
    Ring<ChannelKey> yielded_;
    /// The key is the reason and SessionState::number.
    std::map<std::pair<ParkReason, std::uint64_t>, ParkedClose> closes_;
    Milliseconds next_close_check_{0};
    std::optional<Milliseconds> skipped_close_check_;
    bool draining_ = false;
};

template <class M>
void Sessions::reply(ChannelState& channel, M method) {
    core_.effects(channel.session->lane)
        .push_back(
            Reply{
                channel.session->id,
                channel.id,
                std::make_unique<amqp::Method>(std::move(method))});
}

template <class M>
void Sessions::reply_when_durable(ChannelState& channel, M method) {
    reply_after(channel, core_.commits.ticket(), std::move(method));
}

template <class M>
void Sessions::reply_after(ChannelState& channel, Ticket ticket, M method) {
    if (core_.commits.durable(ticket)) return reply(channel, std::move(method));
    core_.commits.request();
    pause(channel);
    core_.wait(
        {ticket,
         key_of(channel),
         Waiter::HeldReply{std::make_unique<amqp::Method>(std::move(method))}});
}

template <class M>
void Sessions::reply_unchanged(ChannelState& channel, bool durable, bool no_wait, M method) {
    const Ticket ticket = durable ? core_.topology_ticket : Ticket();
    channel.last_ticket = std::max(channel.last_ticket, ticket);
    if (!no_wait) reply_after(channel, ticket, std::move(method));
}

template <class Command>
bool Sessions::deferred(ChannelState& channel, Command& command) {
    if (!channel.waiting) return false;
    defer(channel, std::move(command));
    return true;
}

/// Returns true if the command is a publish on which the connection's later acks depend. They do
/// not depend on a will, or on the state that a session stores for itself.
bool precedes_acks(const LaneCommand& command);

}  // namespace lvt::broker
