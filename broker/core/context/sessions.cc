#include "broker/core/context/sessions.h"

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

Sessions::Sessions(CoreContext& core, std::size_t lanes, SessionListener& listener)
    : core_(core), listener_(listener), sessions_(lanes + 1) {
    core_.output.effects.resize(sessions_.size());
}

SessionState& Sessions::add(LaneIndex lane, SessionId id) {
    auto& slots = sessions_[lane];
    if (slots.size() <= id.slot) slots.resize(id.slot + 1);
    SessionState& session = *(slots[id.slot] = std::make_unique<SessionState>());
    session.lane = lane;
    session.id = id;
    session.number = ++last_incarnation_;
    return session;
}

ChannelState& Sessions::add_channel(SessionState& session, ChannelId id) {
    auto channel = std::make_unique<ChannelState>(
        session.internal ? internal_channels_ : core_.stats.channels, got_bytes_);
    channel->session = &session;
    channel->id = id;
    channel->incarnation = ++last_incarnation_;
    session.last_channel = nullptr;
    return *(session.channels[id] = std::move(channel));
}

ChannelState* Sessions::find_channel(const ChannelKey& key) {
    SessionState* const session = find(key.lane, key.session);
    ChannelState* const channel = session ? session->channel(key.channel) : nullptr;
    return channel && channel->incarnation == key.incarnation ? channel : nullptr;
}

/// The lane knows that the number is free, but the core has not come to the close: it waits behind an answer, or for the disk.
void Sessions::retire_channel(SessionState& session, ChannelId id) {
    drain_deferred(session, id);
    ChannelState* const channel = session.channel(id);
    if (!channel) return;
    listener_.on_channel_ended(*channel);
    session.last_channel = nullptr;
    // Its close waits for the disk. The answer has to come before all that concerns the next channel of that number.
    session.answered_closes.insert(channel->incarnation);
    core_.effects(session.lane).push_back(ChannelClosed{session.id, id});
    failed_channels_.push_back(session.channels.extract(id));
}

void Sessions::finish_channel(const ChannelKey& key) {
    SessionState* const owner = find(key.lane, key.session);
    if (owner && owner->answered_closes.erase(key.incarnation) > 0) return;
    // AMQP has no other way to deny a channel.close.
    if (owner && owner->close_denial) return force_close(*owner, owner->close_denial);
    core_.effects(key.lane).push_back(ChannelClosed{key.session, key.channel});
    ChannelState* const channel = find_channel(key);
    if (!channel) return;
    SessionState& session = *channel->session;
    session.last_channel = nullptr;
    session.channels.erase(key.channel);
}

/// What was sent before a close is done first, whatever answers the channel is waiting for.
void Sessions::drain_deferred(SessionState& session, ChannelId id) {
    at_once([&] {
        for (ChannelState* channel = session.channel(id);
             channel && !channel->deferred.empty() && !session.closing;
             channel = session.channel(id)) {
            const std::size_t before = channel->deferred.size();
            resume(*channel);
            channel = session.channel(id);
            // A basic.get that has to wait again finds nobody any more.
            if (!channel || channel->deferred.size() < before) continue;
            if (std::holds_alternative<Publish>(channel->deferred.front()))
                deny_close(key_of(*channel), kPublishesInDoubt);
            channel->deferred.pop_front();
        }
    });
}

void Sessions::forget_session(const ChannelKey& key) {
    std::unique_ptr<SessionState>& session = sessions_[key.lane][key.session.slot];
    leave(*session);
    core_.effects(key.lane).push_back(SessionClosed{key.session, session->close_denial});
    session.reset();
}

void Sessions::fail_channel(ChannelState& channel, AmqpError error) {
    SessionState& session = *channel.session;
    const ChannelId id = channel.id;
    listener_.on_channel_ended(channel);
    session.last_channel = nullptr;
    // The node outlives this call: callers up the stack may still hold a reference.
    failed_channels_.push_back(session.channels.extract(id));
    channel.waiting = true;
    core_.effects(session.lane).push_back(ChannelFailed{session.id, id, std::move(error)});
    // Each close of the lane has its answer.
    for (const LaneCommand& command : std::exchange(channel.deferred, {})) {
        if (!std::holds_alternative<CloseChannel>(command)) continue;
        core_.effects(session.lane).push_back(ChannelClosed{session.id, id});
    }
}

void Sessions::fail(ChannelState& channel, AmqpError error) {
    if (!error.closes_connection()) return fail_channel(channel, std::move(error));
    SessionState& session = *channel.session;
    session.closing = true;
    core_.effects(session.lane).push_back(SessionFailed{session.id, std::move(error)});
}

void Sessions::run_deferred(ChannelState& channel) {
    const ChannelKey key = key_of(channel);
    for (;;) {
        ChannelState* const still = find_channel(key);
        if (!still || still->waiting || still->deferred.empty()) break;
        LaneCommand command = std::move(still->deferred.front());
        still->deferred.pop_front();
        listener_.perform(key.lane, command);
    }
}

void Sessions::resume(ChannelState& channel) {
    channel.waiting = false;
    run_deferred(channel);
}

/// Its channels stay until the lane says that it is gone, as after any error.
void Sessions::force_close(SessionState& session, Bytes reason) {
    if (session.closing) return;
    session.closing = true;
    core_.effects(session.lane)
        .push_back(SessionFailed{
            session.id,
            amqp::AmqpError{ReplyCode::connection_forced, std::move(reason), 0, 0, true}});
}

void Sessions::deny_close(const ChannelKey& key, const char* reason) {
    SessionState* const session = find(key.lane, key.session);
    if (!session || session->internal || !core_.options.close_barrier) return;
    if (!session->close_denial) session->close_denial = reason;
}

void Sessions::fail_unconfirmed(const ChannelKey& key) {
    // The client's own connection.close may be on its way.
    deny_close(key, kPublishesInDoubt);
    SessionState* const session = find(key.lane, key.session);
    if (session && !session->internal) force_close(*session, kPublishesInDoubt);
}

void Sessions::await_turn(ChannelState& channel) {
    SessionState& session = *channel.session;
    pause(channel);
    channel.put_off = true;
    if (std::exchange(session.waits_for_turn, true)) return;
    put_off_.push_back({session.lane, session.id, {}, 0});
    if (!session.blocked && !session.throttled)
        core_.effects(session.lane).push_back(Throttle{session.id, true});
}

/// One connection at least has its turn, however much has come from others.
void Sessions::run_put_off() {
    for (std::size_t left = put_off_.size(); left > 0 && !core_.client_work.is_over(); --left) {
        const ChannelKey key = put_off_.pop_front();
        if (SessionState* const session = find(key.lane, key.session)) let_go_on(*session);
    }
    core_.client_work.begin_turn();
}

void Sessions::let_go_on(SessionState& session) {
    const ChannelKey key{session.lane, session.id, {}, 0};
    std::vector<ChannelId> waiting;
    for (const auto& [id, channel] : session.channels) {
        if (channel->put_off) waiting.push_back(id);
    }
    for (const ChannelId id : waiting) {
        if (core_.client_work.is_over()) break;
        ChannelState* const channel = session.channel(id);
        if (!channel || !std::exchange(channel->put_off, false)) continue;
        resume(*channel);
        if (find(key.lane, key.session) != &session) return;
    }
    for (const auto& [id, channel] : session.channels) {
        if (channel->put_off && !session.closing) return put_off_.push_back(key);
    }
    session.waits_for_turn = false;
    if (!session.blocked && !session.throttled)
        core_.effects(session.lane).push_back(Throttle{session.id, false});
    if (!session.put_off_close) return;
    CloseSession command = std::move(*session.put_off_close);
    session.put_off_close.reset();
    perform(session.lane, std::move(command));
}

/// Until what it has put off is done, and there is a turn with room.
void Sessions::put_off_close(SessionState& session, CloseSession&& command) {
    session.put_off_close = std::move(command);
    if (std::exchange(session.waits_for_turn, true)) return;
    put_off_.push_back({session.lane, session.id, {}, 0});
}

void Sessions::join(SessionState& session, VirtualHost& vhost) {
    session.vhost = &vhost;
    vhost.sessions.insert(&session);
    if (!session.internal) session.counted.emplace(core_.stats.connections);
}

void Sessions::leave(SessionState& session) {
    VirtualHost* const vhost = std::exchange(session.vhost, nullptr);
    if (!vhost) return;
    vhost->sessions.erase(&session);
    vhost->stats.closed_recv_oct += session.stats->recv_oct.load(std::memory_order_relaxed);
    vhost->stats.closed_send_oct += session.stats->send_oct.load(std::memory_order_relaxed);
}

}  // namespace lvt::broker
