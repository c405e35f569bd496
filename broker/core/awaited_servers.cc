#include "broker/core/awaited_servers.h"

#include "broker/core/peers.h"
#include "broker/core/replication.h"
#include "broker/core/sessions.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Between two looks at those that wait.
constexpr Milliseconds kLook{250};

}  // namespace

Done AwaitedServers::wait(
    ChannelState& channel, const QueueEntry& queue, std::optional<LaneCommand> command) {
    if (!command || channel.server_given_up || sessions_.is_guest(*channel.session))
        return peers_.unreachable(queue);
    wait(channel, std::move(*command));
    return {};
}

void AwaitedServers::wait(ChannelState& channel, LaneCommand command) {
    sessions_.pause(channel);
    channel.deferred.push_front(std::move(command));
    if (!channel.server_awaited_until)
        channel.server_awaited_until = core_.now.monotonic + kServerPatience;
    waiting_.push_back(key_of(channel));
}

bool AwaitedServers::wait(ChannelState& channel, const Route& route, Publish& command) {
    if (channel.server_given_up) return false;
    const bool served = std::ranges::none_of(route.elsewhere, [&](const QueueEntry* queue) {
        return queue->replicated &&
               (!peers_.reachable_home(*queue) || replication_.repeated.holds(queue->home));
    });
    if (served) return false;
    held_.throttle(*channel.session);
    wait(channel, std::move(command));
    return true;
}

void AwaitedServers::wake() {
    if (waiting_.empty()) return;
    for (const ChannelKey& key : std::exchange(waiting_, {})) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
        const bool waits = std::ranges::any_of(waiting_, [&](const ChannelKey& other) {
            return other.incarnation == key.incarnation;
        });
        ChannelState* const still = sessions_.find_channel(key);
        if (still && !waits) still->server_awaited_until.reset();
    }
    held_.release_if_any();
}

void AwaitedServers::give_up_overdue() {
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
}

std::optional<Milliseconds> AwaitedServers::next_deadline() const {
    if (waiting_.empty()) return std::nullopt;
    return core_.now.monotonic + kLook;
}

}  // namespace lvt::broker
