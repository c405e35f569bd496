#include "broker/core/context/sessions.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/client_sizes.h"
#include "broker/core/context/session_events.h"

#include <algorithm>
#include <ranges>

namespace lvt::broker {
namespace {

bool is_for_will(const LaneCommand& command) {
    const auto* const write = std::get_if<WriteTable>(&command);
    return write ? write->is_for_will : std::holds_alternative<PublishWill>(command);
}

bool is_permitted_will(const LaneCommand& command) {
    const auto* const will = std::get_if<PublishWill>(&command);
    return will && will->was_permitted;
}

bool takes_message(const LaneCommand& command) {
    return method_as<amqp::BasicGet>(command) != nullptr;
}

/// Removes and returns the commands that belong to the next channel with the same number.
std::list<DeferredCommand> take_successors(ChannelState& channel) {
    const auto opens = [](const LaneCommand& one) {
        return std::holds_alternative<OpenChannel>(one);
    };
    std::list<DeferredCommand>& all = channel.deferred;
    std::list<DeferredCommand> later;
    later.splice(later.end(), all, std::ranges::find_if(all, opens), all.end());
    return later;
}

/// A client that has sent connection.close learns of no other error.
void deny_close_for(Sessions& sessions, const ChannelState& channel, const LaneCommand& dropped) {
    if (!channel.session->stats->awaits_close_ok || std::holds_alternative<CloseChannel>(dropped))
        return;
    const char* const reason = publish_in(dropped)                       ? kPublishesInDoubt
                               : std::holds_alternative<Settle>(dropped) ? kAcksInDoubt
                                                                         : kCommandsDropped;
    sessions.deny_close(key_of(channel), reason);
}

/// Returns true if a tx.commit behind the channel's deferred commands would have a publish.
bool next_commit_publishes(const ChannelState& channel) {
    for (const LaneCommand& command : std::views::reverse(channel.deferred)) {
        if (publish_in(command)) return true;
        if (method_as<amqp::TxCommit>(command)) return false;
    }
    return !channel.transaction.publishes.empty();
}

CommandOrder::Roles roles_of(const ChannelState& channel, const LaneCommand& command) {
    if (method_as<amqp::TxCommit>(command))
        return {.is_publish = next_commit_publishes(channel), .is_ack = true};
    return {
        .is_publish = precedes_acks(command), .is_ack = std::holds_alternative<Settle>(command)};
}

}  // namespace

bool precedes_acks(const LaneCommand& command) {
    const auto* const write = std::get_if<WriteTable>(&command);
    if (write && write->message->exchange() == ByteView(kSessionTable)) return false;
    return publish_in(command) && !is_for_will(command);
}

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
    core_.pinned.charge_client(channel->memory, channel_size(session));
    channel->incarnation = ++last_incarnation_;
    session.last_channel = nullptr;
    if (session.vhost) log_channel_event(core_.events, *channel, true);
    return *(session.channels[id] = std::move(channel));
}

ChannelState* Sessions::find_channel(const ChannelKey& key) {
    SessionState* const session = find(key.lane, key.session);
    ChannelState* const channel = session ? session->channel(key.channel) : nullptr;
    return channel && channel->incarnation == key.incarnation ? channel : nullptr;
}

std::list<DeferredCommand> Sessions::retire_channel(ChannelState& channel) {
    SessionState& session = *channel.session;
    listener_.on_channel_ended(channel);
    session.last_channel = nullptr;
    // The close still waits for the disk. Its reply must precede everything about the next channel
    // with that number.
    session.answered_closes.insert(channel.incarnation);
    core_.effects(session.lane).push_back(ChannelClosed{session.id, channel.id});
    failed_channels_.push_back(session.channels.extract(channel.id));
    return std::exchange(channel.deferred, {});
}

void Sessions::reopen(const ChannelKey& closed, std::list<DeferredCommand> commands) {
    if (commands.empty()) return;
    listener_.perform(closed.lane, commands.front());
    commands.pop_front();
    ChannelState* const channel = addressed(closed.lane, closed.session, closed.channel);
    if (!channel) return;
    channel->deferred.splice(channel->deferred.end(), commands);
    run_deferred(*channel);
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
    std::list<DeferredCommand> later = take_successors(*channel);
    session.last_channel = nullptr;
    session.channels.erase(key.channel);
    reopen(key, std::move(later));
}

void Sessions::forget_session(const ChannelKey& key) {
    std::unique_ptr<SessionState>& session = sessions_[key.lane][key.session.slot];
    for (const auto& [id, channel] : session->channels)
        for (const LaneCommand& command : channel->deferred)
            deny_close_for(*this, *channel, command);
    leave(*session);
    order_.forget(session->number);
    closes_.erase(session->number);
    core_.effects(key.lane).push_back(SessionClosed{key.session, session->close_denial});
    session.reset();
}

void Sessions::fail_channel(ChannelState& channel, AmqpError error) {
    SessionState& session = *channel.session;
    const ChannelId id = channel.id;
    std::list<DeferredCommand> later = take_successors(channel);
    const bool is_publish_error = error.class_id == amqp::BasicPublish::kClassId &&
                                  error.method_id == amqp::BasicPublish::kMethodId;
    const auto is_publish = [](const DeferredCommand& one) { return one.place.is_publish(); };
    if (!channel.transaction.publishes.empty() || std::ranges::any_of(channel.deferred, is_publish))
        order_.begin_loss(sender_of(session, id));
    // An error that answers no method, such as a timeout, is the broker's own decision.
    if (error.class_id == 0) channel.ended_by = EndedBy::broker;
    listener_.on_channel_ended(channel);
    session.last_channel = nullptr;
    // The map node outlives this call, because callers may still hold a reference.
    failed_channels_.push_back(session.channels.extract(id));
    channel.waiting = true;
    core_.effects(session.lane).push_back(ChannelFailed{session.id, id, std::move(error)});
    if (!session.closing) keep_will(channel);
    // The lane expects a reply to each close.
    for (const LaneCommand& command : std::exchange(channel.deferred, {})) {
        deny_close_for(*this, channel, command);
        if (is_permitted_will(command)) session.close_denial = SessionClosed::kWillDropped;
        if (!std::holds_alternative<CloseChannel>(command)) continue;
        core_.effects(session.lane).push_back(ChannelClosed{session.id, id});
    }
    if (session.leaving_since && session.stats->awaits_close_ok)
        deny_close(key_of(channel), is_publish_error ? kPublishesInDoubt : kCommandsDropped);
    reopen(key_of(channel), std::move(later));
}

void Sessions::keep_will(ChannelState& failed) {
    const auto will = std::ranges::find_if(failed.deferred, is_permitted_will);
    if (will == failed.deferred.end()) return;
    ChannelState& fresh = add_channel(*failed.session, failed.id);
    std::move(std::next(will), failed.deferred.end(), std::back_inserter(fresh.deferred));
    park(fresh, std::move(*will), ParkReason::turn);
    failed.deferred.erase(will, failed.deferred.end());
}

void Sessions::fail(ChannelState& channel, AmqpError error) {
    if (channel.session->access && channel.session->access->lacks_answer()) return;
    if (!error.closes_connection()) return fail_channel(channel, std::move(error));
    SessionState& session = *channel.session;
    session.closing = true;
    core_.effects(session.lane).push_back(SessionFailed{session.id, std::move(error)});
}

void Sessions::fail_transaction(ChannelState& channel) {
    fail(
        channel,
        {ReplyCode::precondition_failed,
         "partial tx completion",
         amqp::TxCommit::kClassId,
         amqp::TxCommit::kMethodId});
}

void Sessions::run_deferred(ChannelState& channel) {
    const ChannelKey key = key_of(channel);
    for (;;) {
        ChannelState* const still = find_channel(key);
        if (!still || still->waiting || still->deferred.empty()) break;
        DeferredCommand command = std::move(still->deferred.front());
        still->deferred.pop_front();
        order_.run(command.place, [&] { listener_.perform(key.lane, command); });
    }
}

[[gnu::noinline]] void Sessions::defer(ChannelState& channel, LaneCommand command) {
    CommandOrder::Place place = order_.append(sender_of(channel), roles_of(channel, command));
    channel.deferred.emplace_back(std::move(command), std::move(place), core_.deferred_bytes);
}

void Sessions::resume_ordered() {
    while (const auto key = order_.take_released()) {
        ChannelState* const channel = find_channel(*key);
        if (channel && channel->parked == ParkReason::order) resume(*channel);
    }
}

void Sessions::resume(ChannelState& channel) {
    // The wait of a command that has been dropped must not end that of a later one.
    if (channel.awaits_proposal || (channel.remote && channel.remote->asked)) return;
    channel.waiting = false;
    channel.parked = ParkReason::none;
    run_deferred(channel);
}

/// As after any error, the channels stay until the lane reports that the connection has ended.
void Sessions::dismiss(SessionState& session, AmqpError error) {
    if (session.closing || session.is_dismissed) return;
    session.ended_by = EndedBy::broker;
    (session.vhost && session.traits.has_will ? session.is_dismissed : session.closing) = true;
    core_.effects(session.lane)
        .push_back(SessionFailed{session.id, std::move(error), session.is_dismissed});
}

void Sessions::force_close(SessionState& session, Bytes reason) {
    dismiss(session, {ReplyCode::connection_forced, std::move(reason), 0, 0, true});
}

void Sessions::cut_off(SessionState& session, const char* reason) {
    if (session.traits.has_will) session.close_denial = SessionClosed::kWillDropped;
    if (session.closing) return;
    if (!session.traits.has_will && !session.internal) session.close_denial = reason;
    force_close(session, reason);
    session.closing = true;
}

void Sessions::deny_close(const ChannelKey& key, const char* reason) {
    SessionState* const session = find(key.lane, key.session);
    if (session && session->traits.imports_messages) return force_close(*session, reason);
    if (!session || session->internal || !core_.options.close_barrier) return;
    if (!session->close_denial) session->close_denial = reason;
}

void Sessions::fail_unconfirmed(const ChannelKey& key) {
    // The client's own connection.close may be on its way.
    deny_close(key, kPublishesInDoubt);
    SessionState* const session = find(key.lane, key.session);
    if (!session || session->internal) return;
    // The publish may be the will.
    if (session->traits.has_will) session->close_denial = SessionClosed::kWillDropped;
    // A session with a will still runs commands.
    order_.begin_loss(sender_of(*session, key.channel));
    force_close(*session, kPublishesInDoubt);
}

void Sessions::park(ChannelState& channel, LaneCommand command, ParkReason reason) {
    pause(channel);
    channel.parked = reason;
    CommandOrder::Place place = order_.keep(sender_of(channel), roles_of(channel, command));
    if (reason == ParkReason::order) order_.hold(key_of(channel), place);
    channel.deferred.emplace_front(std::move(command), std::move(place), core_.deferred_bytes);
    if (reason != ParkReason::turn) return;
    await_turn(*channel.session);
    listener_.on_yield(*channel.session, true);
}

void Sessions::wait_for_queue(ChannelState& channel, Queue& queue, LaneCommand command) {
    park(channel, std::move(command), ParkReason::queue);
    queue.waiting_gets.push_back(key_of(channel));
}

void Sessions::wait_for_definitions(ChannelState& channel, LaneCommand command) {
    park(channel, std::move(command), ParkReason::definitions);
    core_.awaiting_definitions.push_back(key_of(channel));
}

void Sessions::drop_deferred(SessionState& session, bool (*is_dropped)(const LaneCommand&)) {
    std::vector<ChannelKey> unparked;
    for (const auto& [id, channel] : session.channels) {
        if (channel->deferred.empty()) continue;
        if (channel->parked != ParkReason::none && is_dropped(channel->deferred.front()))
            unparked.push_back(key_of(*channel));
        std::erase_if(channel->deferred, is_dropped);
    }
    for (const ChannelKey& key : unparked)
        if (ChannelState* const channel = find_channel(key)) resume(*channel);
}

void Sessions::await_turn(SessionState& session) {
    if (!std::exchange(session.waits_for_turn, true))
        yielded_.push_back({session.lane, session.id, {}, 0});
}

void Sessions::resume_yielded() {
    for (std::size_t left = yielded_.size(); left > 0 && !core_.client_work.is_over(); --left) {
        const ChannelKey key = yielded_.pop_front();
        if (SessionState* const session = find(key.lane, key.session)) resume_yielded(*session);
    }
    core_.client_work.begin_turn();
}

void Sessions::resume_yielded(SessionState& session) {
    const ChannelKey key{session.lane, session.id, {}, 0};
    std::vector<ChannelId> waiting;
    for (const auto& [id, channel] : session.channels) {
        if (channel->parked == ParkReason::turn) waiting.push_back(id);
    }
    for (const ChannelId id : waiting) {
        if (core_.client_work.is_over()) break;
        ChannelState* const channel = session.channel(id);
        if (!channel || channel->parked != ParkReason::turn) continue;
        resume(*channel);
        if (find(key.lane, key.session) != &session) return;
    }
    for (const auto& [id, channel] : session.channels) {
        if (channel->parked == ParkReason::turn && !session.closing) return yielded_.push_back(key);
    }
    session.waits_for_turn = false;
    listener_.on_yield(session, false);
    if (auto close = yielded_closes_.extract(session.number))
        perform(key.lane, std::move(close.mapped()));
}

bool Sessions::is_busy(const SessionState& session) const {
    const auto has_work = [](const auto& one) {
        return one.second->waiting || !one.second->held_acks.empty();
    };
    if (session.closing) return false;
    // The first of these commands is the OpenVhost itself.
    if (session.access && session.access->before_vhost.size() > 1) return !core_.stopping;
    return std::ranges::any_of(session.channels, has_work);
}

void Sessions::yield_close(SessionState& session, CloseSession command) {
    yielded_closes_[session.number] = std::move(command);
    await_turn(session);
}

void Sessions::park_close(SessionState& session, CloseSession command) {
    closes_[session.number] = {session.lane, std::move(command)};
    if (session.leaving_since) return;
    session.leaving_since = core_.now.monotonic;
    // The client is leaving, so a delivery without acknowledgement would be lost.
    constexpr std::uint64_t kMoreThanAnyWindow = std::uint64_t{1} << 40;
    session.delivery_credit.take(kMoreThanAnyWindow);
    listener_.on_client_gone(session);
    drop_deferred(session, takes_message);
}

void Sessions::fail_blocked(SessionState& session) {
    // A stop waits only for what ends by itself within moments.
    const auto is_blocked = [this](const ChannelState& channel) {
        const ParkReason reason = channel.parked;
        return reason == ParkReason::alarm ||
               (core_.stopping && reason != ParkReason::none && reason != ParkReason::turn &&
                reason != ParkReason::order && reason != ParkReason::acks);
    };
    std::vector<ChannelKey> blocked;
    for (const auto& [id, channel] : session.channels)
        if (is_blocked(*channel)) blocked.push_back(key_of(*channel));
    for (const ChannelKey& key : blocked) {
        // A will needs no login backend during a stop.
        if (ChannelState* const channel = find_channel(key)) resume(*channel);
        ChannelState* const channel = find_channel(key);
        if (!channel || !is_blocked(*channel)) continue;
        const LaneCommand& dropped = channel->deferred.front();
        if (is_for_will(dropped)) session.close_denial = SessionClosed::kWillDropped;
        deny_close(key, publish_in(dropped) ? kPublishesInDoubt : kCommandsDropped);
        channel->deferred.pop_front();
        fail_channel(*channel, {ReplyCode::resource_error, "the connection has ended"});
    }
}

void Sessions::resume_closes(std::uint64_t answered) {
    // A check visits all closes, so the pause after it grows with their number.
    constexpr std::int64_t kClosesPerMillisecond = 64;
    has_skipped_close_check_ = core_.now.monotonic < next_close_check_;
    if (has_skipped_close_check_) return;
    next_close_check_ =
        core_.now.monotonic + Milliseconds{std::ssize(closes_) / kClosesPerMillisecond};
    // A close may park itself again, so each step searches anew.
    for (auto next = closes_.begin(); next != closes_.end();) {
        const std::uint64_t number = next->first;
        SessionState& session = *find(next->second.lane, next->second.command.session);
        if (!session.closing) fail_blocked(session);
        if (!is_busy(session) && session.last_proposal <= answered) {
            ParkedClose close = std::move(closes_.extract(number).mapped());
            perform(close.lane, std::move(close.command));
        }
        next = closes_.upper_bound(number);
    }
}

std::optional<Milliseconds> Sessions::next_close_check() const {
    constexpr Milliseconds kCloseCheckInterval{50};
    if (closes_.empty()) return std::nullopt;
    return has_skipped_close_check_ ? next_close_check_ : core_.now.monotonic + kCloseCheckInterval;
}

void Sessions::join(SessionState& session, VirtualHost& vhost) {
    session.vhost = &vhost;
    vhost.sessions.insert(&session);
    if (!session.internal) session.counted.emplace(core_.stats.connections);
}

void Sessions::leave(SessionState& session) {
    if (session.vhost) log_connection_event(core_.events, session, false);
    VirtualHost* const vhost = std::exchange(session.vhost, nullptr);
    if (!vhost) return;
    session.closing |= session.is_dismissed;
    vhost->sessions.erase(&session);
    vhost->stats.closed_recv_oct += session.stats->recv_oct.load(std::memory_order_relaxed);
    vhost->stats.closed_send_oct += session.stats->send_oct.load(std::memory_order_relaxed);
}

}  // namespace lvt::broker
