#include "broker/core/methods/access_gate.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A publisher's permissions are looked up again at this interval.
constexpr Milliseconds kRouteLifetime{1000};
/// The connection is not read while more than this waits behind missing answers.
constexpr std::uint64_t kAccessBacklogBytes = std::uint64_t{256} * 1024;
/// A command without a message is counted with this size.
constexpr std::uint64_t kDeferredCommandBytes = 1024;

bool awaits_access(const SessionState& session) {
    return std::ranges::any_of(
        session.channels, [](const auto& one) { return one.second->parked == ParkReason::access; });
}

}  // namespace

AccessAttempt AccessGate::begin(SessionState& session, const ChannelState* channel) const {
    AccessWaits& waits = *session.access;
    if (!waits.running && waits.routes_expire <= core_.now.monotonic) {
        waits.routes_expire = core_.now.monotonic + kRouteLifetime;
        for (const auto& [id, one] : session.channels) one->route_cache.clear();
    }
    if (waits.parked.empty()) return {};
    auto earlier = waits.parked.extract(channel ? channel->id : ChannelId());
    // If the answer is still missing, the command that wanted it has been dropped or resumed early.
    return earlier.empty() || earlier.mapped().wanted ? AccessAttempt{}
                                                      : std::move(earlier.mapped());
}

void AccessGate::park(
    SessionState& session, ChannelState* channel, LaneCommand command, AccessAttempt attempt) {
    // The next run reads the CC and BCC headers again.
    if (auto* const publish = publish_in(command)) publish->more_keys.reset();
    if (channel)
        sessions_.park(*channel, std::move(command), ParkReason::access);
    else
        session.access->before_vhost.push_front(std::move(command));
    if (!attempt.wanted) return;
    const ChannelId id = channel ? channel->id : ChannelId();
    attempt.number = ++last_number_;
    core_.output.access_checks.push_back(
        {session.lane,
         session.id,
         id,
         attempt.number,
         session.decider,
         std::make_shared<const AccessQuestion>(*attempt.wanted)});
    session.access->parked[id] = std::move(attempt);
}

void AccessGate::on_deferred(ChannelState& channel) {
    const bool is_behind_other = channel.parked == ParkReason::order && channel.session->access &&
                                 awaits_access(*channel.session);
    if (channel.parked != ParkReason::access && !is_behind_other) return;
    const auto* const publish = publish_in(channel.deferred.back());
    std::uint64_t& bytes = channel.session->access->deferred_bytes;
    bytes += publish ? publish->message->charge() : kDeferredCommandBytes;
    if (bytes > kAccessBacklogBytes)
        flow_control_.set(*channel.session, ThrottleReason::access, true);
}

void AccessGate::on_answer(const AccessCheck& check, AccessAnswer answer) {
    SessionState* session = sessions_.find(check.lane, check.session);
    if (!session || !session->access) return;
    const auto found = session->access->parked.find(check.channel);
    if (found != session->access->parked.end() && found->second.number == check.number) {
        found->second.answers[*check.question] = std::move(answer);
        found->second.wanted.reset();
        ChannelState* const channel = session->channel(check.channel);
        if (channel && channel->parked == ParkReason::access) {
            const ChannelKey key = key_of(*channel);
            sessions_.resume(*channel);
            if (ChannelState* const still = sessions_.find_channel(key))
                still->server_given_up &= still->parked == ParkReason::access;
        } else if (check.channel == ChannelId()) {
            for (LaneCommand& command : std::exchange(session->access->before_vhost, {}))
                sessions_.perform(check.lane, std::move(command));
        } else {
            session->access->parked.erase(found);
        }
    }
    session = sessions_.find(check.lane, check.session);
    if (!session || awaits_access(*session)) return;
    session->access->deferred_bytes = 0;
    flow_control_.set(*session, ThrottleReason::access, false);
}

}  // namespace lvt::broker
