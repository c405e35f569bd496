#include "broker/core/remote/leader_wait.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/failover/replication_events.h"
#include "broker/core/remote/forwarded_sessions.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Between two looks at those that wait.
constexpr Milliseconds kLook{250};

}  // namespace

Done LeaderWait::wait(
    ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command) {
    if (command && sessions_.is_guest(*channel.session) && guests_.tell_not_served(channel))
        return {};
    if (!command || channel.server_given_up || sessions_.is_guest(*channel.session))
        return peers_.unreachable(queue);
    wait(channel, std::move(*command));
    return {};
}

void LeaderWait::wait(ChannelState& channel, LaneCommand command) {
    sessions_.pause(channel);
    channel.deferred.push_front(std::move(command));
    if (!channel.server_awaited_until)
        channel.server_awaited_until = core_.now.monotonic + kLeaderTimeout;
    waiting_.push_back(key_of(channel));
}

bool LeaderWait::takes_publishes(const QueueEntry* queue) const {
    if (!queue || !queue->replicated || queue->here) return true;
    return peers_.reachable_home(*queue) && !replication_.repeated.holds(queue->home);
}

bool LeaderWait::wait_with_commit(ChannelState& channel) {
    const auto served = [&](storage::QueueUid uid) {
        return takes_publishes(core_.topology.find_entry(uid));
    };
    if (channel.server_given_up || std::ranges::all_of(channel.transaction.replicated, served))
        return false;
    wait(
        channel,
        Perform{channel.session->id, channel.id, std::make_unique<amqp::Method>(amqp::TxCommit{})});
    return true;
}

bool LeaderWait::wait_with_close(const SessionState& session, CloseSession& command) {
    const auto publishes = [](const auto& one) {
        return one.second->server_awaited_until &&
               std::ranges::any_of(one.second->deferred, [](const LaneCommand& next) {
                   return std::holds_alternative<Publish>(next);
               });
    };
    if (core_.stopping || session.closing || std::ranges::none_of(session.channels, publishes))
        return false;
    closes_.emplace_back(session.lane, std::move(command));
    return true;
}

void LeaderWait::run_closes() {
    for (auto& [lane, command] : std::exchange(closes_, {}))
        sessions_.perform(lane, std::move(command));
}

bool LeaderWait::wait(ChannelState& channel, const Route& route, Publish& command) {
    const auto served = [&](const QueueEntry* queue) { return takes_publishes(queue); };
    if (channel.server_given_up || std::ranges::all_of(route.elsewhere, served)) return false;
    held_.throttle(*channel.session);
    wait(channel, std::move(command));
    return true;
}

void LeaderWait::wake() {
    if (waiting_.empty()) return;
    for (const ChannelKey& key : std::exchange(waiting_, {})) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
        const bool waits = std::ranges::any_of(waiting_, [&](const ChannelKey& other) {
            return other.incarnation == key.incarnation;
        });
        ChannelState* const still = sessions_.find_channel(key);
        if (still && !waits) still->server_awaited_until.reset();
    }
    run_closes();
    held_.release_if_any();
}

void LeaderWait::on_timer() {
    if (std::exchange(wakes_, false)) wake();
    const auto late =
        std::stable_partition(waiting_.begin(), waiting_.end(), [&](const ChannelKey& key) {
            const ChannelState* const channel = sessions_.find_channel(key);
            return channel && channel->server_awaited_until > core_.now.monotonic;
        });
    const std::vector<ChannelKey> given_up(late, waiting_.end());
    waiting_.erase(late, waiting_.end());
    for (const ChannelKey& key : given_up) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) continue;
        channel->server_given_up = true;
        sessions_.resume(*channel);
        ChannelState* const still = sessions_.find_channel(key);
        if (!still) continue;
        still->server_given_up = false;
        still->server_awaited_until.reset();
    }
    run_closes();
    if (!given_up.empty()) held_.release_if_any();
}

std::optional<Milliseconds> LeaderWait::next_deadline() const {
    if (waiting_.empty() && closes_.empty()) return std::nullopt;
    return wakes_ ? core_.now.monotonic : core_.now.monotonic + kLook;
}

}  // namespace lvt::broker
