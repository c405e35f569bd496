#include "broker/core/remote/leader_wait.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/publish_retries.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// The interval between two checks of the waiting channels.
constexpr Milliseconds kLeaderCheckInterval{250};
constexpr Milliseconds kDeletionRetry{50};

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

bool LeaderWait::must_wait(const ChannelState& channel, const Route& route) const {
    const auto accepts = [&](const QueueEntry* queue) { return takes_publishes(queue); };
    return core_.is_any_closed(route) ||
           (!channel.server_given_up && !std::ranges::all_of(route.elsewhere, accepts));
}

void LeaderWait::wait_with_publish(ChannelState& channel, LaneCommand command, const Route& route) {
    flow_control_.throttle(*channel.session);
    if (core_.is_any_closed(route))
        return sessions_.wait_for_definitions(channel, std::move(command));
    wait(channel, std::move(command));
}

bool LeaderWait::wait_for_deletion(
    ChannelState& channel, const QueueEntry& queue, const amqp::Method& method) {
    if (queue.persistent || queue.here || peers_.reachable_home(queue)) return false;
    if (channel.server_given_up || sessions_.is_forwarded(*channel.session)) return false;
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
    if (!given_up.empty()) flow_control_.release_if_any();
}

std::optional<Milliseconds> LeaderWait::next_deadline() const {
    if (core_.awaiting_leader.empty()) return std::nullopt;
    return wakes_ ? core_.now.monotonic
                  : retry_at_.value_or(core_.now.monotonic + kLeaderCheckInterval);
}

}  // namespace lvt::broker
