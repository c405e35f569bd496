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

// The reasons for Sessions::deny_close.
inline constexpr const char* kPublishesInDoubt = "published messages may not have been stored";
inline constexpr const char* kAcksInDoubt = "acknowledged messages may be delivered again";

class SessionListener {
public:
    /// The command has its turn.
    virtual void perform(LaneIndex lane, LaneCommand& command) = 0;
    /// The channel ends before a close of its lane has had its turn: consumers and messages are to be released.
    virtual void on_channel_ended(ChannelState& channel) = 0;
    /// The connection has begun or ceased to have commands that wait for a later turn.
    virtual void on_yield(SessionState& session, bool waits) = 0;

protected:
    ~SessionListener() = default;
};

/// A connection.close that waits.
struct ParkedClose {
    LaneIndex lane = 0;
    CloseSession command;
    /// The monotonic time, and SessionState::last_proposal, when the close was parked.
    Milliseconds since{0};
    std::uint64_t proposal = 0;
};

class Sessions {
public:
    using ByLane = std::vector<std::vector<std::unique_ptr<SessionState>>>;

    Sessions(CoreContext& core, std::size_t lanes, SessionListener& listener);

    /// By lane and slot; null where a slot is free.
    const ByLane& all() const { return sessions_; }
    /// Calls visit(ChannelState&), which must not end any.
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
    /// The channel that a command is for; null where it is gone or its connection is closing.
    ChannelState* addressed(LaneIndex lane, SessionId id, ChannelId channel) {
        SessionState* const session = find(lane, id);
        return session && !session->closing ? session->channel(channel) : nullptr;
    }
    /// The lane of other nodes' clients, behind all others.
    LaneIndex forwarded_lane() const { return static_cast<LaneIndex>(sessions_.size() - 1); }
    bool is_guest(const SessionState& session) const { return session.lane == forwarded_lane(); }
    /// What clients hold by basic.get without an ack, in octets.
    std::uint64_t got_bytes() const { return got_bytes_; }

    // Beginning and end.

    SessionState& add(LaneIndex lane, SessionId id);
    ChannelState& add_channel(SessionState& session, ChannelId id);
    /// The connection is one of the virtual host's from here on; leave() ends that.
    void join(SessionState& session, VirtualHost& vhost);
    void leave(SessionState& session);
    /// Frees the number for another channel.
    void retire_channel(SessionState& session, ChannelId id);
    /// Answers the close of a channel, and of a connection.
    void finish_channel(const ChannelKey& key);
    void forget_session(const ChannelKey& key);
    /// The channel or its connection ends with this error.
    void fail(ChannelState& channel, amqp::AmqpError error);
    /// Closes the channel because its transaction may be incomplete.
    void fail_transaction(ChannelState& channel);
    /// connection.close with 320 CONNECTION_FORCED and this reason.
    void force_close(SessionState& session, Bytes reason);
    /// Records that the channel's connection must not get another close-ok. `reason` is a literal.
    void deny_close(const ChannelKey& key, const char* reason);
    /// Ends the connection because its publish without a confirm was not committed.
    void fail_unconfirmed(const ChannelKey& key);
    void end_turn() { failed_channels_.clear(); }

    // Answers.

    template <class M>
    void reply(ChannelState& channel, M method);
    /// As reply, when all that was collected so far is durable.
    template <class M>
    void reply_when_durable(ChannelState& channel, M method);
    /// What the client asks for is so. Where it is to survive a restart, it may be a change of just now: the answer waits until that is durable,
    /// and so does the channel's end.
    template <class M>
    void reply_unchanged(ChannelState& channel, bool durable, bool no_wait, M method);

    // The order of commands.

    /// As if the lane had sent it.
    void perform(LaneIndex lane, LaneCommand command) { listener_.perform(lane, command); }
    /// What comes on the channel waits until resume().
    void pause(ChannelState& channel) { channel.waiting = true; }
    void resume(ChannelState& channel);
    /// Keeps the command for later, where its channel waits. True where it did.
    template <class Command>
    bool deferred(ChannelState& channel, Command& command);
    void run_deferred(ChannelState& channel);
    void drain_deferred(SessionState& session, ChannelId id);
    /// Pauses the channel. resume() runs the command again, ahead of the deferred ones.
    void park(ChannelState& channel, LaneCommand command, ParkReason reason);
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
    /// Runs the closes with this reason again, or only those for which `is_due` returns true.
    void resume_closes(
        ParkReason reason, const std::function<bool(const ParkedClose&)>& is_due = nullptr);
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
    template <class M>
    void reply_after(ChannelState& channel, Ticket ticket, M method);
    void fail_channel(ChannelState& channel, amqp::AmqpError error);
    void await_turn(SessionState& session);
    void resume_yielded(SessionState& session);

    CoreContext& core_;
    SessionListener& listener_;
    std::uint64_t last_incarnation_ = 0;
    /// Before the channels, which count in it.
    std::uint64_t got_bytes_ = 0;
    /// Of sessions that are no client's.
    Turnover internal_channels_;
    /// Channels that were failed in this turn; destroyed at its end.
    std::vector<std::map<ChannelId, std::unique_ptr<ChannelState>>::node_type> failed_channels_;
    ByLane sessions_;
    /// Sessions with channels that wait for a turn; some may be gone.
    Ring<ChannelKey> yielded_;
    /// The key is the reason and SessionState::number.
    std::map<std::pair<ParkReason, std::uint64_t>, ParkedClose> closes_;
    bool draining_ = false;
};

template <class M>
void Sessions::reply(ChannelState& channel, M method) {
    core_.effects(channel.session->lane)
        .push_back(Reply{
            channel.session->id, channel.id, std::make_unique<amqp::Method>(std::move(method))});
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
    channel.deferred.push_back(std::move(command));
    return true;
}

}  // namespace lvt::broker
