#include "broker/core/context/sessions.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/client_sizes.h"
#include "broker/core/context/removals.h"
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

/// The writes behind a dropped MQTT publish would retain it without a permission check, or store
/// its packet ID, so that the client's next attempt would count as a duplicate.
void drop_table_writes(ChannelState& channel) {
    while (!channel.deferred.empty() &&
           std::holds_alternative<WriteTable>(channel.deferred.front()))
        channel.deferred.pop_front();
}

/// A later command may need the result of a method, or rely on the condition of a deletion.
bool may_have_dependents(const LaneCommand& command) {
    return is_conditional_deletion(command) ||
           (!method_as<amqp::QueueDelete>(command) && !method_as<amqp::QueuePurge>(command));
}

/// The commands behind a method that has lacked a permission or a majority may depend on it. A
/// publish still runs, because its queue may exist, but it must not be confirmed.
void drop_dependents(ChannelState& channel) {
    bool keeps_publishes =
        channel.session->protocol == kAmqpProtocol && channel.mode != ChannelMode::transaction;
    for (auto at = channel.deferred.begin(); at != channel.deferred.end();) {
        // The later publishes would otherwise be stored without their commit.
        if (method_as<amqp::TxSelect>(*at)) keeps_publishes = false;
        auto* const publish = publish_in(*at);
        if (publish && keeps_publishes) publish->publish_seqno = 0;
        const bool stays = publish ? is_for_will(*at) || keeps_publishes
                                   : std::holds_alternative<CloseChannel>(*at);
        at = stays ? std::next(at) : channel.deferred.erase(at);
    }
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

bool awaits_only_close(const SessionState& session) {
    return session.leaving_since && session.stats->awaits_close_ok && !session.closing;
}

void drop_acks_and_commits(ChannelState& channel) {
    std::erase_if(channel.deferred, [](const LaneCommand& command) {
        return method_as<amqp::TxCommit>(command) || std::holds_alternative<Settle>(command);
    });
}

bool drop_acks(ChannelState& channel) {
    channel.transaction.settles.clear();
    return 0 < std::erase_if(channel.deferred, [](const LaneCommand& command) {
               return std::holds_alternative<Settle>(command);
           });
}

void deny_close_for_deferred(Sessions& sessions, const ChannelState& channel) {
    if (!channel.session->stats->awaits_close_ok) return;
    for (const LaneCommand& command : channel.deferred) {
        const bool commits =
            !channel.transaction.publishes.empty() && method_as<amqp::TxCommit>(command);
        if (commits || publish_in(command))
            sessions.deny_close(key_of(channel), kPublishesInDoubt);
        else if (std::holds_alternative<Settle>(command))
            sessions.deny_close(key_of(channel), kAcksInDoubt);
    }
}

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

/// The lane regards the number as free, but the core has not finished the close, which waits behind
/// a reply or for the disk.
void Sessions::retire_channel(SessionState& session, ChannelId id) {
    ChannelState* channel = session.channel(id);
    while (channel && !channel->deferred.empty() && !session.closing) {
        if (channel->parked == ParkReason::order) drop_acks_and_commits(*channel);
        drain_deferred(session, id);
        channel = session.channel(id);
    }
    if (!channel) return;
    listener_.on_channel_ended(*channel);
    session.last_channel = nullptr;
    // The close still waits for the disk. Its reply must precede everything about the next channel
    // with that number.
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

void Sessions::drain_deferred(SessionState& session) {
    std::vector<ChannelId> ids;
    ids.reserve(session.channels.size());
    for (const auto& [id, channel] : session.channels) ids.push_back(id);
    for (const ChannelId id : ids) drain_deferred(session, id);
    while (const auto key = order_.take_released(session.number))
        drain_deferred(session, key->channel);
}

/// Runs the commands that precede a close, even if the channel is waiting for a reply. It stops
/// at a proposal that the channel has to await, because the other commands may depend on it, and
/// at an ack that waits for another channel.
void Sessions::drain_deferred(SessionState& session, ChannelId id) {
    at_once([&] {
        bool has_dropped_publish = false;
        for (ChannelState* channel = session.channel(id);
             channel && !channel->deferred.empty() && !session.closing;
             channel = session.channel(id)) {
            if (channel->remote && channel->remote->awaits_guard()) drop_guarded(*channel);
            if (channel->remote && channel->remote->asked)
                channel->remote->has_skipped_reply = true;
            const std::size_t before = channel->deferred.size();
            const std::uint64_t proposal = session.last_proposal;
            channel->awaits_proposal = false;
            resume(*channel);
            channel = session.channel(id);
            if (channel && session.last_proposal != proposal) {
                // The reply to an earlier method must not count as that of a later one.
                if (channel->remote) channel->remote->asked = nullptr;
                return;
            }
            if (channel && channel->parked == ParkReason::order) return;
            if (!channel || channel->deferred.size() < before || before == 0) continue;
            if (pass_leader_wait(*channel)) continue;
            // A command that would wait again, such as a basic.get, is dropped.
            const LaneCommand& dropped = channel->deferred.front();
            const bool is_publish = publish_in(dropped) != nullptr;
            const bool is_unchecked = channel->parked == ParkReason::access &&
                                      std::holds_alternative<Perform>(dropped) &&
                                      !method_as<amqp::BasicGet>(dropped);
            const bool has_dependents = is_unchecked && may_have_dependents(dropped);
            const bool is_commit = session.stats->awaits_close_ok &&
                                   !channel->transaction.publishes.empty() &&
                                   method_as<amqp::TxCommit>(dropped);
            if (is_publish || is_unchecked || is_commit)
                deny_close(key_of(*channel), kPublishesInDoubt);
            if (is_for_will(dropped)) session.close_denial = SessionClosed::kWillDropped;
            if (method_as<amqp::QueueDelete>(dropped)) deny_close(key_of(*channel), kNotDeleted);
            if (method_as<amqp::QueuePurge>(dropped)) deny_close(key_of(*channel), kNotPurged);
            const bool is_guard = is_conditional_deletion(dropped);
            channel->deferred.pop_front();
            if (is_guard) drop_guarded(*channel);
            if (has_dependents) drop_dependents(*channel);
            if (is_publish) drop_table_writes(*channel);
            if (is_publish && !std::exchange(has_dropped_publish, true))
                drop_acks_and_commits(*channel);
            channel->parked = ParkReason::none;
        }
    });
}

bool Sessions::pass_leader_wait(ChannelState& channel) {
    if (!channel.pipeline || channel.parked != ParkReason::leader || core_.stopping ||
        !publish_in(channel.deferred.front()))
        return false;
    if (std::exchange(channel.leaves_publishes_to_retries, true)) return false;
    // The publish can still time out, and its job must stay in that case.
    if (drop_acks(channel)) deny_close(key_of(channel), kAcksInDoubt);
    return true;
}

void Sessions::drop_guarded(ChannelState& channel) {
    // A client that has exited could not learn that its clean-up is incomplete.
    if (!channel.session->stats->awaits_close_ok) return;
    // A search for each deletion of a long script would stall the node.
    if (std::exchange(channel.has_dropped_guarded, true)) return;
    const auto needs_guard = [](const LaneCommand& command) {
        const auto* const deletion = method_as<amqp::QueueDelete>(command);
        return deletion ? !deletion->if_empty : may_remove_messages(command);
    };
    if (std::erase_if(channel.deferred, needs_guard) > 0) deny_close(key_of(channel), kNotDeleted);
}

void Sessions::drop_removals(ChannelState& channel) {
    if (std::erase_if(channel.deferred, may_remove_messages) > 0)
        deny_close(key_of(channel), kNotDeleted);
}

bool Sessions::keep_only_publishes(ChannelState& channel) {
    if (channel.session->protocol != kAmqpProtocol || !channel.session->leaving_since) return false;
    // A search for each overdue change of a long script would stall the node.
    if (!std::exchange(channel.has_only_publishes, true)) {
        deny_close_for_deferred(*this, channel);
        drop_dependents(channel);
    }
    return std::ranges::any_of(channel.deferred, [](const LaneCommand& command) {
        return publish_in(command) != nullptr;
    });
}

void Sessions::forget_session(const ChannelKey& key) {
    std::unique_ptr<SessionState>& session = sessions_[key.lane][key.session.slot];
    for (const auto& [id, channel] : session->channels) deny_close_for_deferred(*this, *channel);
    leave(*session);
    order_.forget(session->number);
    core_.effects(key.lane).push_back(SessionClosed{key.session, session->close_denial});
    session.reset();
}

void Sessions::fail_channel(ChannelState& channel, AmqpError error) {
    SessionState& session = *channel.session;
    const ChannelId id = channel.id;
    // The publish may have lost its permission or its exchange while the close waited.
    if (channel.pipeline && session.leaving_since &&
        error.class_id == amqp::BasicPublish::kClassId &&
        error.method_id == amqp::BasicPublish::kMethodId)
        deny_close(key_of(channel), kPublishesInDoubt);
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
    if (!is_draining() && !session.closing) keep_will(channel);
    deny_close_for_deferred(*this, channel);
    // The lane expects a reply to each close.
    for (const LaneCommand& command : std::exchange(channel.deferred, {})) {
        if (is_permitted_will(command)) session.close_denial = SessionClosed::kWillDropped;
        if (!std::holds_alternative<CloseChannel>(command)) continue;
        core_.effects(session.lane).push_back(ChannelClosed{session.id, id});
    }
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
        if (still->pipeline && listener_.wait_for_pipeline(*still)) break;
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
    // A close has run past an earlier wait, whose end must not release the later commands.
    if (channel.awaits_proposal) return;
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

void Sessions::close_for_operator(SessionState& session, Bytes reason) {
    // Half of such a script would delete a queue without declaring it again, for example.
    for (const auto& [id, channel] : session.channels)
        if (channel->pipeline) return;
    bool has_publishes = false;
    for (const auto& [id, channel] : session.channels)
        has_publishes |= keep_only_publishes(*channel);
    if (!has_publishes) force_close(session, std::move(reason));
}

void Sessions::deny_close(const ChannelKey& key, const char* reason) {
    SessionState* const session = find(key.lane, key.session);
    if (session && session->moves_in()) return force_close(*session, reason);
    if (!session || session->internal || !core_.options.close_barrier) return;
    if (!session->close_denial) session->close_denial = reason;
}

void Sessions::fail_unconfirmed(const ChannelKey& key) {
    // The client's own connection.close may be on its way.
    deny_close(key, kPublishesInDoubt);
    SessionState* const session = find(key.lane, key.session);
    if (session && !session->internal) force_close(*session, kPublishesInDoubt);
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
    if (auto close = closes_.extract({ParkReason::turn, session.number}))
        perform(key.lane, std::move(close.mapped().command));
}

void Sessions::park_close(SessionState& session, CloseSession command, ParkReason reason) {
    closes_[{reason, session.number}] = {
        session.lane, std::move(command), core_.now.monotonic, session.last_proposal};
    if (reason == ParkReason::turn) return await_turn(session);
    // The client is leaving, so a delivery without acknowledgement would be lost.
    constexpr std::uint64_t kMoreThanAnyWindow = std::uint64_t{1} << 40;
    session.delivery_credit.take(kMoreThanAnyWindow);
    if (!session.leaving_since) session.leaving_since = core_.now.monotonic;
    listener_.on_client_gone(session);
}

bool Sessions::begin_close_check() {
    constexpr std::int64_t kClosesPerMillisecond = 64;
    skipped_close_check_.reset();
    if (core_.now.monotonic < next_close_check_ && !core_.stopping) {
        skipped_close_check_ = next_close_check_;
        return false;
    }
    next_close_check_ =
        core_.now.monotonic + Milliseconds{std::ssize(closes_) / kClosesPerMillisecond};
    return true;
}

void Sessions::resume_closes(ParkReason reason, const std::function<bool(ParkedClose&)>& is_due) {
    // A close may park itself again or resume others, so each step searches anew.
    for (std::uint64_t number = 0;; ++number) {
        const auto next = closes_.lower_bound({reason, number});
        if (next == closes_.end() || next->first.first != reason) return;
        number = next->first.second;
        if (is_due && !is_due(next->second)) continue;
        ParkedClose close = std::move(closes_.extract(next).mapped());
        SessionState* const session = find(close.lane, close.command.session);
        if (!session) continue;
        // The close does not wait for the same proposal again after a timeout.
        if (reason == ParkReason::proposal && session->last_proposal == close.proposal)
            session->last_proposal = 0;
        perform(close.lane, std::move(close.command));
    }
}

std::optional<Milliseconds> Sessions::oldest_close(ParkReason reason) const {
    std::optional<Milliseconds> oldest;
    for (auto at = closes_.lower_bound({reason, 0});
         at != closes_.end() && at->first.first == reason;
         ++at)
        oldest = std::min(oldest.value_or(at->second.since), at->second.since);
    return oldest;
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
