#include "broker/core/remote/leader_wait.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/removals.h"
#include "broker/core/context/sessions.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/publish_retries.h"
#include "broker/core/remote/queue_resets.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// The interval between two checks of the waiting channels.
constexpr Milliseconds kLeaderCheckInterval{250};
constexpr Milliseconds kDeletionRetry{50};
/// A close waits this long for a deletion, purge or commit. That covers an election and the wait
/// for consumers.
constexpr Milliseconds kMethodTimeout{5000};
/// A close waits this long for each step if it would otherwise drop or reorder commands. A node
/// that hangs is given up within twenty seconds, and the close awaits that node in any case.
constexpr Milliseconds kStepTimeout{25'000};
/// The commit of a client that has exited gets only this long, because the connection still holds
/// its exclusive queues and deliveries when the program is started again. So does a declaration
/// that waits for the deletion of its queue.
constexpr Milliseconds kExitTimeout{250};
constexpr Milliseconds kCloseCheckInterval{50};
constexpr Milliseconds kSearchIntervalMax{1000};
constexpr std::int64_t kSearchedPerMillisecond = 250;

/// Returns true if the channel waits for a queue or its leader, and has yet to delete or purge a
/// queue with no-wait.
bool has_removal(const Topology& topology, const ChannelState& channel) {
    const auto is_removal = [](const LaneCommand& command) {
        if (const auto* const purge = method_as<amqp::QueuePurge>(command)) return purge->no_wait;
        const auto* const deletion = method_as<amqp::QueueDelete>(command);
        return deletion && deletion->no_wait;
    };
    const RemoteChannel* const remote = channel.remote.get();
    const QueueEntry* const queue = remote ? topology.find_entry(remote->asked_queue) : nullptr;
    // An unreplicated queue has no next leader that could answer.
    const bool asks = remote && remote->asked && (!queue || queue->replicated);
    if (asks && remote->again && is_removal(*remote->again)) return true;
    return (asks || channel.parked == ParkReason::queue || channel.parked == ParkReason::leader) &&
           std::ranges::any_of(channel.deferred, is_removal);
}

/// Returns true if a removal waits behind a conditional deletion, whose refusal must stop it.
bool has_guarded_removal(const ChannelState& channel) {
    bool has_guard = channel.remote && channel.remote->awaits_guard();
    for (const LaneCommand& command : channel.deferred) {
        if (has_guard && may_remove_messages(command)) return true;
        has_guard |= is_conditional_deletion(command);
    }
    return false;
}

/// Returns true if the channel may have an unfinished basic.get that removes its message at once.
bool has_auto_ack_get(const ChannelState& channel) {
    const auto is_auto_ack_get = [](const LaneCommand& command) {
        const auto* const get = method_as<amqp::BasicGet>(command);
        return get && get->no_ack;
    };
    const RemoteChannel* const remote = channel.remote.get();
    const bool has_forwarded_get = remote && remote->awaits<amqp::BasicGet>();
    return (has_forwarded_get && (!remote->again || is_auto_ack_get(*remote->again))) ||
           std::ranges::any_of(channel.deferred, is_auto_ack_get);
}

/// Returns true if the channel waits for an answer, and has yet to commit acks. A commit may apply
/// them only when other nodes have stored its publishes.
bool has_uncommitted_acks(const ChannelState& channel) {
    if (channel.parked != ParkReason::none && channel.parked != ParkReason::queue) return false;
    bool has_acks = !channel.transaction.settles.empty();
    for (const LaneCommand& command : channel.deferred) {
        has_acks |= std::holds_alternative<Settle>(command);
        if (has_acks && method_as<amqp::TxCommit>(command)) return true;
    }
    return false;
}

/// Each step of a channel extends the deadline if the channel would lose commands at it.
Milliseconds deadline_of(
    const Topology& topology, const Peers& peers, const ParkedClose& close,
    const SessionState& session) {
    if (close.exited_at) return *close.exited_at + kExitTimeout;
    Milliseconds deadline = close.since + kMethodTimeout;
    for (const auto& [id, channel] : session.channels) {
        const Milliseconds extended = std::max(close.since, channel->advanced_at) + kStepTimeout;
        if (extended <= deadline || channel->parked == ParkReason::alarm) continue;
        if (has_reset_at_risk(topology, peers, *channel) || has_uncommitted_acks(*channel) ||
            has_guarded_removal(*channel))
            deadline = extended;
    }
    return deadline;
}

/// A search of all scripts in each turn would stall the node, so the pause grows with their size.
/// The result assumes that the other waiting closes have as many commands as this one.
Milliseconds search_interval(const SessionState& session, std::int64_t closes) {
    if (session.closing || !session.stats->awaits_close_ok) return Milliseconds{0};
    std::int64_t commands = 0;
    for (const auto& [id, channel] : session.channels) commands += std::ssize(channel->deferred);
    return std::min(Milliseconds{closes * commands / kSearchedPerMillisecond}, kSearchIntervalMax);
}

/// A client that has exited reads no replies, so its commit does not wait for earlier methods. A
/// deletion or purge is the exception, because it could take what the commit publishes.
void skip_replies(Sessions& sessions, const ChannelKey& key) {
    while (ChannelState* const channel = sessions.find_channel(key)) {
        RemoteChannel* const remote = channel->remote.get();
        if (!remote || !remote->asked || channel->deferred.empty()) return;
        if (remote->awaits<amqp::QueueDelete>() || remote->awaits<amqp::QueuePurge>()) return;
        // The skipped reply would count as that of the later removal.
        if (std::ranges::any_of(channel->deferred, may_remove_messages)) return;
        remote->asked = nullptr;
        remote->has_skipped_reply = true;
        remote->when_gone.reset();
        sessions.resume(*channel);
    }
}

}  // namespace

bool LeaderWait::return_to_origin(const ChannelState& channel) {
    return sessions_.is_forwarded(*channel.session) && forwarded_sessions_.send_not_leader(channel);
}

Done LeaderWait::wait(
    ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command) {
    if (command && return_to_origin(channel)) return {};
    if (!command || channel.server_given_up || sessions_.is_forwarded(*channel.session))
        return peers_.unreachable(queue);
    wait(channel, std::move(*command));
    return {};
}

void LeaderWait::wait(ChannelState& channel, LaneCommand command) {
    sessions_.park(channel, std::move(command), ParkReason::leader);
    if (!channel.server_awaited_until)
        channel.server_awaited_until = core_.now.monotonic + kLeaderTimeout;
    core_.awaiting_leader.push_back(key_of(channel));
}

bool LeaderWait::takes_publishes(const QueueEntry* queue) const {
    if (!queue || !queue->replicated || queue->here) return true;
    return peers_.reachable_home(*queue) && !retries_.holds(queue->home);
}

bool LeaderWait::wait_with_commit(ChannelState& channel) {
    const auto accepts = [&](storage::QueueUid uid) {
        return takes_publishes(core_.topology.find_entry(uid));
    };
    if (channel.server_given_up || std::ranges::all_of(channel.transaction.replicated, accepts))
        return false;
    wait(channel, perform_again(channel, amqp::TxCommit{}));
    return true;
}

bool LeaderWait::has_pending_method(const SessionState& session) const {
    if (core_.stopping || session.closing || !peers_.reaches_majority()) return false;
    const bool has_exited = !session.stats->awaits_close_ok;
    bool needs_reply = false;
    bool gets = false;
    for (const auto& [id, channel] : session.channels) {
        // Once the client has gone, a late removal would take the messages of the next program.
        if (has_exited && std::ranges::any_of(channel->deferred, may_remove_messages)) return false;
        if (!has_exited && has_removal(core_.topology, *channel)) return true;
        const bool resets =
            core_.clustered() && has_reset_at_risk(core_.topology, peers_, *channel);
        if (!has_exited && resets) return true;
        if (core_.clustered() && has_guarded_removal(*channel)) return true;
        // The refusal of a conditional deletion would drop the publishes of a client that has gone.
        needs_reply = needs_reply ||
                      (resets && channel->remote && !channel->remote->awaits_guard()) ||
                      has_uncommitted_acks(*channel);
        gets = gets || has_auto_ack_get(*channel);
    }
    // During the wait, such a get would take a message that a closing client does not read.
    return core_.clustered() && needs_reply && !gets;
}

std::optional<Milliseconds> LeaderWait::next_close_deadline() const {
    if (!sessions_.oldest_close(ParkReason::queue)) return std::nullopt;
    return core_.now.monotonic + kCloseCheckInterval;
}

void LeaderWait::resume_closes() {
    std::int64_t closes = 0;
    sessions_.resume_closes(ParkReason::queue, [&closes](const ParkedClose& /*close*/) {
        ++closes;
        return false;
    });
    std::vector<ChannelKey> of_exited;
    sessions_.resume_closes(ParkReason::queue, [&](ParkedClose& close) {
        const SessionState* const session = sessions_.find(close.lane, close.command.session);
        if (!session || core_.stopping) return true;
        const Milliseconds now = core_.now.monotonic;
        if (now < close.searched_at + search_interval(*session, closes)) return false;
        close.searched_at = now;
        if (!has_pending_method(*session)) return true;
        if (!session->stats->awaits_close_ok) {
            if (!close.exited_at) close.exited_at = now;
            for (const auto& [id, channel] : session->channels)
                of_exited.push_back(key_of(*channel));
        }
        close.is_late = deadline_of(core_.topology, peers_, close, *session) <= now;
        return false;
    });
    for (const ChannelKey& key : of_exited) skip_replies(sessions_, key);
    sessions_.at_once(
        [this] { sessions_.resume_closes(ParkReason::queue, &ParkedClose::is_late); });
}

bool LeaderWait::has_waiting_publish(const SessionState& session) const {
    const auto publishes = [](const auto& one) {
        return one.second->server_awaited_until &&
               std::ranges::any_of(one.second->deferred, [](const LaneCommand& next) {
                   return publish_in(next) != nullptr;
               });
    };
    return !core_.stopping && !session.closing && std::ranges::any_of(session.channels, publishes);
}

bool LeaderWait::wait_with_close(SessionState& session, CloseSession& command) {
    if (!sessions_.is_draining() && has_pending_method(session)) {
        sessions_.park_close(session, std::move(command), ParkReason::queue);
        return true;
    }
    for (const auto& [id, channel] : session.channels) {
        if (!channel->remote || !has_reset_at_risk(core_.topology, peers_, *channel)) continue;
        if (session.stats->awaits_close_ok) sessions_.deny_close(key_of(*channel), kRemovalInDoubt);
        if (has_uncommitted_acks(*channel)) drop_acks_and_commits(*channel);
        drop_late_removals(core_.topology, *channel);
    }
    if (!has_waiting_publish(session)) return false;
    sessions_.park_close(session, std::move(command), ParkReason::leader);
    return true;
}

bool LeaderWait::must_wait(const ChannelState& channel, const Route& route) const {
    const auto accepts = [&](const QueueEntry* queue) { return takes_publishes(queue); };
    return !channel.server_given_up && !channel.leaves_publishes_to_retries &&
           !std::ranges::all_of(route.elsewhere, accepts);
}

void LeaderWait::wait_with_publish(ChannelState& channel, LaneCommand command) {
    flow_control_.throttle(*channel.session);
    wait(channel, std::move(command));
}

bool LeaderWait::wait_for_deletion(
    ChannelState& channel, const QueueEntry& queue, const amqp::Method& method) {
    if (queue.persistent || queue.here || peers_.reachable_home(queue)) return false;
    if (channel.server_given_up || sessions_.is_forwarded(*channel.session)) return false;
    if (!peers_.reaches_majority()) return false;
    wait(channel, perform_again(channel, method));
    if (!retry_at_) retry_at_ = core_.now.monotonic + kDeletionRetry;
    return true;
}

void LeaderWait::wake() {
    if (core_.awaiting_leader.empty()) return;
    for (const ChannelKey& key : std::exchange(core_.awaiting_leader, {})) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
        const bool waits = std::ranges::any_of(core_.awaiting_leader, [&](const ChannelKey& other) {
            return other.incarnation == key.incarnation;
        });
        ChannelState* const still = sessions_.find_channel(key);
        if (still && !waits) still->server_awaited_until.reset();
    }
    sessions_.resume_closes(ParkReason::leader);
    flow_control_.release_if_any();
}

void LeaderWait::on_timer() {
    if (retry_at_ && *retry_at_ <= core_.now.monotonic) {
        retry_at_.reset();
        wakes_ = true;
    }
    if (std::exchange(wakes_, false)) wake();
    std::vector<ChannelKey>& waiting = core_.awaiting_leader;
    const auto late =
        std::stable_partition(waiting.begin(), waiting.end(), [&](const ChannelKey& key) {
            const ChannelState* const channel = sessions_.find_channel(key);
            return channel && channel->server_awaited_until > core_.now.monotonic;
        });
    const std::vector<ChannelKey> given_up(late, waiting.end());
    waiting.erase(late, waiting.end());
    for (const ChannelKey& key : given_up) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) continue;
        channel->server_given_up = true;
        sessions_.resume(*channel);
        ChannelState* const still = sessions_.find_channel(key);
        if (!still) continue;
        // A command whose permission has expired meanwhile must not begin a new wait.
        still->server_given_up = still->parked == ParkReason::access;
        still->server_awaited_until.reset();
    }
    sessions_.resume_closes(ParkReason::leader);
    if (!given_up.empty()) flow_control_.release_if_any();
}

std::optional<Milliseconds> LeaderWait::next_deadline() const {
    if (core_.awaiting_leader.empty() && !sessions_.oldest_close(ParkReason::leader))
        return std::nullopt;
    return wakes_ ? core_.now.monotonic
                  : retry_at_.value_or(core_.now.monotonic + kLeaderCheckInterval);
}

}  // namespace lvt::broker
