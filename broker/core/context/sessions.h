// Sessions: the connections and channels that the core knows, and the order of their commands.
//
// A channel that waits for a reply, or whose command is parked, defers all later commands. A turn
// has time for a limited amount of work. A command that does not fit yields: it is parked, its
// connection is not read, and the connections that have yielded resume in rotation.
//
// A connection's close waits for all its channels, whether or not the client awaits close-ok. The
// client gets no more deliveries meanwhile. A command that fails or meets an alarm is dropped with
// the rest of its channel, and the close is then answered with an error.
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
inline constexpr const char* kCommandsDropped = "a command has failed or was dropped";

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

protected:
    ~SessionListener() = default;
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
        return session.internal || session.traits.imports_messages;
    }
    /// Returns the bytes of the unacknowledged messages that clients have from basic.get.
    std::uint64_t got_bytes() const { return got_bytes_; }

    // The following functions begin and end sessions and channels.

    SessionState& add(LaneIndex lane, SessionId id);
    ChannelState& add_channel(SessionState& session, ChannelId id);
    /// Adds the connection to the virtual host, until leave() is called.
    void join(SessionState& session, VirtualHost& vhost);
    void leave(SessionState& session);
    /// Frees the number of a closed channel. Returns the commands for the next one with that
    /// number.
    std::list<DeferredCommand> retire_channel(ChannelState& channel);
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
    /// Does the same, but drops all its commands, including its will.
    void cut_off(SessionState& session, const char* reason);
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
    /// Drops the deferred commands for which `is_dropped` returns true.
    void drop_deferred(SessionState& session, bool (*is_dropped)(const LaneCommand&));
    /// Pauses the channel. resume() runs the command again, ahead of the deferred ones.
    void park(ChannelState& channel, LaneCommand command, ParkReason reason);
    /// Parks the command until the queue can deliver, or has read messages from the store.
    void wait_for_queue(ChannelState& channel, Queue& queue, LaneCommand command);
    /// Parks the command until the cluster's definitions have changed or are settled.
    void wait_for_definitions(ChannelState& channel, LaneCommand command);
    /// Parks the command for a later turn.
    void yield(ChannelState& channel, LaneCommand command) {
        park(channel, std::move(command), ParkReason::turn);
    }
    bool has_yielded() const { return !yielded_.empty(); }
    /// Resumes the connections that wait for a turn, as far as this turn has time.
    void resume_yielded();

    /// Returns true if a channel of the connection has yet to finish a command.
    bool is_busy(const SessionState& session) const;
    /// Runs the close again in a later turn.
    void yield_close(SessionState& session, CloseSession command);
    /// Stops the connection's deliveries, and parks its close until resume_closes() finds it due.
    void park_close(SessionState& session, CloseSession command);
    /// Runs the parked closes that need not wait any longer. Those of `answered` and lower
    /// proposals have their answers.
    void resume_closes(std::uint64_t answered);
    bool has_parked_closes() const { return !closes_.empty(); }
    std::optional<Milliseconds> next_close_check() const;

private:
    void defer(ChannelState& channel, LaneCommand command);
    /// Fails the channels of a leaving client whose wait may never end.
    void fail_blocked(SessionState& session);
    /// Runs commands that begin with the OpenChannel of a number that has just become free.
    void reopen(const ChannelKey& closed, std::list<DeferredCommand> commands);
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
    struct ParkedClose {
        LaneIndex lane = 0;
        CloseSession command;
    };
    /// The key of both is SessionState::number.
    std::map<std::uint64_t, ParkedClose> closes_;
    std::map<std::uint64_t, CloseSession> yielded_closes_;
    Milliseconds next_close_check_{0};
    bool has_skipped_close_check_ = false;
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
