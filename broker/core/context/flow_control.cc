#include "broker/core/context/flow_control.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Overdue publishers are checked at this interval. Each check allows one read from their sockets.
constexpr Milliseconds kNackPause{250};
/// A client may have sent acks behind a publish long before the nack, and they are read only after
/// it. So the loss lasts until a check finds that the socket has no more publishes. No channel has
/// this number, under which CommandOrder records it.
constexpr ChannelId kLossByAlarm{0};
/// The log names this many publishers per alarm, and only counts the rest.
constexpr std::uint64_t kNamedMax = 20;
/// This many ready messages keep consumers busy until a paced publisher is read again.
constexpr std::uint64_t kCaughtUp = 256;
/// Consumers that acknowledge fewer messages during a pause are slow.
constexpr std::uint64_t kFastAcks = 400;
/// The time without pacing doubles after each pause with slow consumers, up to this many times.
constexpr int kBackoffDoublingsMax = 7;

bool has_consumers(const SessionState& session) {
    return std::ranges::any_of(session.channels, [](const auto& one) {
        return !one.second->consumers.empty() || one.second->remote;
    });
}

/// Returns the number of deliveries that the connection holds. Only a queue's node knows that
/// exactly, so the consumer of another node's queue counts with all that it can hold.
std::uint64_t jobs_of(const SessionState& session) {
    std::uint64_t jobs = 0;
    for (const auto& [id, channel] : session.channels) {
        jobs += channel->gets.count();
        for (const auto& consumer : channel->consumers)
            if (consumer) jobs += consumer->unacked.count();
        if (!channel->remote) continue;
        jobs += channel->remote->gets.size();
        const std::uint64_t most = channel->prefetch > 0 ? channel->prefetch : UINT64_MAX;
        for (const RemoteConsumer& consumer : channel->remote->consumers)
            if (consumer.peer) jobs += std::min<std::uint64_t>(consumer.next, most);
    }
    return jobs;
}

bool is_blocked(const ChannelState& channel) { return channel.parked == ParkReason::alarm; }

bool awaits_cluster(const SessionState& session) {
    return std::ranges::any_of(session.channels, [](const auto& one) {
        const ParkReason reason = one.second->parked;
        return reason == ParkReason::leader || reason == ParkReason::definitions;
    });
}

const char* reason_of(AlarmState alarm) {
    return alarm.memory && alarm.disk ? "low on memory & disk"
           : alarm.memory             ? "low on memory"
                                      : "low on disk";
}

}  // namespace

void FlowControl::set(SessionState& session, ThrottleReason reason, bool on) {
    if (session.is_throttled(reason) == on) return;
    const bool was_read = session.throttle_reasons == 0;
    session.throttle_reasons ^= static_cast<std::uint8_t>(reason);
    if (was_read || session.throttle_reasons == 0)
        core_.effects(session.lane).push_back(Throttle{session.id, on});
}

void FlowControl::on_alarm(AlarmState alarm) {
    if (alarm == core_.own_alarm) return;
    core_.own_alarm = alarm;
    for (const auto& [id, peer] : peers_.all()) send_alarm(*peer);
    refresh();
}

void FlowControl::send_alarm(RemoteNode& peer) const {
    const AlarmState& own = core_.own_alarm;
    DiskReport space = core_.disk.report_for(peer.id);
    if (own.disk_is_local) space.unreserved_bytes = DiskCredit::kAmpleBytes;
    tell(peer, PeerAlarm{own.memory, own.disk && !own.disk_is_local, space, own.spares_workers});
}

bool FlowControl::take_alarm(RemoteNode& peer, const PeerItem& item) {
    const auto* const alarm = std::get_if<PeerAlarm>(&item);
    if (!alarm) return false;
    peer.alarm = {alarm->memory, alarm->disk, alarm->spares_workers};
    core_.disk.set_peer(peer.id, alarm->space);
    refresh();
    release_if_any();
    return true;
}

void FlowControl::refresh() {
    AlarmState alarm = core_.own_alarm;
    for (const auto& [id, peer] : peers_.all()) alarm.add(peer->alarm);
    const auto spares = [](const AlarmState& node) { return !node.memory || node.spares_workers; };
    alarm.spares_workers = alarm.memory && spares(core_.own_alarm);
    for (const auto& [id, peer] : peers_.all()) alarm.spares_workers &= spares(peer->alarm);
    if (alarm == core_.alarm) return;
    if (!core_.alarm.any()) {
        alarm_since_ = core_.now.monotonic;
        for (const auto& lane : sessions_.all()) {
            for (const auto& session : lane)
                if (session) session->result_bytes = jobs_of(*session) * session->job_bytes;
        }
    }
    const bool ends = !alarm.any() && core_.alarm.any();
    core_.alarm = alarm;
    if (ends && blocked_ > 0) {
        core_.log.log(
            LogLevel::warning,
            "the alarm is over: {} publishers were blocked, {} publishes were nacked",
            std::exchange(blocked_, 0),
            std::exchange(nacks_, 0));
    }
    if (any_) release();
}

std::optional<std::uint64_t> FlowControl::cost_of_result(
    const SessionState& session, const Publish& command) const {
    const Message& message = *command.message;
    const AlarmState& alarm = core_.alarm;
    const bool has_room = (!alarm.memory || alarm.spares_workers) &&
                          core_.disk.fits(message.charge(), DiskUse::result);
    if (!has_room) return std::nullopt;
    if (command.is_charged) return 0;
    // Paging returns the memory of a larger result, but nothing returns its disk space.
    const std::uint64_t cost =
        std::min(work_bytes(message), alarm.disk ? UINT64_MAX : session.job_bytes);
    if (session.result_bytes == 0 || cost > session.result_bytes) return std::nullopt;
    return cost;
}

bool FlowControl::admits_result(SessionState& session, Publish& command) const {
    const std::optional<std::uint64_t> cost = cost_of_result(session, command);
    if (!cost) return false;
    session.result_bytes -= *cost;
    command.is_charged = true;
    return true;
}

bool FlowControl::has_admissible_result(const SessionState& session) const {
    return std::ranges::any_of(session.channels, [&](const auto& one) {
        const ChannelState& channel = *one.second;
        const auto* const publish = is_blocked(channel) && !channel.deferred.empty()
                                        ? publish_in(channel.deferred.front())
                                        : nullptr;
        return publish && cost_of_result(session, *publish);
    });
}

void FlowControl::on_shortage(SessionState& session, Publish& command) {
    const Message& message = *command.message;
    // The publishes before a waiting close are in memory, and were sent before the alarm began.
    const bool is_earlier = session.leaving_since && *session.leaving_since < alarm_since_;
    if (!session.blocked && !(core_.alarm.any() ? is_earlier || admits_result(session, command)
                                                : core_.disk.fits(message.charge()))) {
        session.blocked_bytes = message.charge();
        block(session);
    }
    if (message.persistent() && core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max)
        throttle(session);
}

void FlowControl::throttle(SessionState& session) {
    any_ = true;
    set(session, ThrottleReason::backlog, true);
}

void FlowControl::hold_back_if_behind(SessionState& session, const Route& route) {
    if (session.is_throttled(ThrottleReason::backlog)) return;
    for (const Queue* const queue : route.queues) {
        if (!queue->behind) continue;
        session.throttled_for = queue->uid;
        return throttle(session);
    }
}

void FlowControl::block(SessionState& session) {
    session.blocked = any_ = true;
    session.blocked_since = core_.now.monotonic;
    core_.effects(session.lane).push_back(Blocked{session.id, reason_of(core_.alarm)});
    set(session, ThrottleReason::alarm, true);
    const Milliseconds after = core_.options.blocked_nack_after;
    if (after > Milliseconds(0) && !next_nacks_) next_nacks_ = core_.now.monotonic + after;
    if (++blocked_ > kNamedMax) return;
    core_.log.log(
        LogLevel::warning,
        "publisher {} (user '{}', virtual host '{}') is blocked: {}",
        session.peer,
        session.user,
        session.vhost->name(),
        reason_of(core_.alarm));
}

void FlowControl::hold_back(ChannelState& channel, LaneCommand command) {
    SessionState& session = *channel.session;
    const std::uint64_t seqno = publish_in(command)->publish_seqno;
    if (seqno && session.traits.nacks_on_alarm) {
        core_.effects(session.lane).push_back(nack(channel, seqno));
        ++nacks_;
        return;
    }
    sessions_.park(channel, std::move(command), ParkReason::alarm);
    set(session, ThrottleReason::alarm, true);
}

void FlowControl::nack_overdue() {
    if (!next_nacks_ || *next_nacks_ > core_.now.monotonic) return;
    next_nacks_.reset();
    std::vector<ChannelKey> overdue;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || !session->blocked) continue;
            const Milliseconds due = session->blocked_since + core_.options.blocked_nack_after;
            const Milliseconds check = std::max(due, core_.now.monotonic + kNackPause);
            next_nacks_ = std::min(next_nacks_.value_or(check), check);
            if (due > core_.now.monotonic) continue;
            sessions_.order().end_loss(sender_of(*session, kLossByAlarm));
            for (const auto& [id, channel] : session->channels) {
                if (is_blocked(*channel)) overdue.push_back(key_of(*channel));
            }
        }
    }
    for (const ChannelKey& key : overdue) nack_overdue(key);
}

/// Nacks the channel's parked publishes, up to the first that expects no confirm. The commands
/// between them are executed.
void FlowControl::nack_overdue(const ChannelKey& key) {
    for (;;) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) return;
        SessionState& session = *channel->session;
        if (!is_blocked(*channel)) {
            // More publishes may be on their way. The connection is read once more, unless another
            // channel has a publish that cannot be nacked.
            for (const auto& [id, other] : session.channels) {
                if (is_blocked(*other)) return;
            }
            return set(session, ThrottleReason::alarm, false);
        }
        const Publish& publish = *publish_in(channel->deferred.front());
        if (!publish.publish_seqno) return;
        core_.effects(session.lane).push_back(nack(*channel, publish.publish_seqno));
        ++nacks_;
        channel->refuses_moves = true;
        sessions_.order().begin_loss(sender_of(session, kLossByAlarm));
        channel->deferred.pop_front();
        sessions_.resume(*channel);
    }
}

void FlowControl::release() {
    const bool alarm = core_.alarm.any();
    const bool disk_behind =
        core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max / 2 ||
        peers_.any_behind();
    any_ = false;
    std::vector<ChannelKey> released;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || !(session->blocked || session->is_throttled(ThrottleReason::backlog)))
                continue;
            if (session->blocked && (alarm ? has_admissible_result(*session)
                                           : core_.disk.fits(session->blocked_bytes))) {
                session->blocked = false;
                sessions_.order().end_loss(sender_of(*session, kLossByAlarm));
                core_.effects(session->lane).push_back(Blocked{session->id, {}});
                set(*session, ThrottleReason::alarm, false);
                for (const auto& [id, channel] : session->channels) {
                    if (is_blocked(*channel)) released.push_back(key_of(*channel));
                }
            }
            const Queue* const queue = core_.topology.find_queue(session->throttled_for);
            if (!disk_behind && !(queue && queue->behind) && !awaits_cluster(*session)) {
                set(*session, ThrottleReason::backlog, false);
                session->throttled_for = {};
            }
            any_ |= session->blocked || session->is_throttled(ThrottleReason::backlog);
        }
    }
    if (!alarm && !any_) next_nacks_.reset();
    for (const ChannelKey& key : released) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
    }
}

void FlowControl::on_flood(SessionState& session, const Queue& queue) {
    const Milliseconds length = core_.options.pacing_pause;
    if (length == Milliseconds(0) || core_.now.monotonic < next_pause_) return;
    if (queue.unacked == 0 || queue.order.ready() < 2 * kCaughtUp) return;
    // A pause would also delay the connection's own acks.
    if (session.is_throttled(ThrottleReason::pacing) || has_consumers(session)) return;
    const std::uint64_t acks = queue.stats.deliveries.ack;
    pauses_.push_back({session.lane, session.id, queue.uid, acks, core_.now.monotonic + length});
    set(session, ThrottleReason::pacing, true);
}

void FlowControl::end_pauses() {
    const Milliseconds now = core_.now.monotonic;
    std::erase_if(pauses_, [&](const Pause& pause) {
        const Queue* const queue = core_.topology.find_queue(pause.queue);
        const bool caught_up = !queue || queue->order.ready() <= kCaughtUp;
        if (!caught_up && now < pause.until) return false;
        if (caught_up || queue->stats.deliveries.ack >= pause.acks + kFastAcks) {
            failed_pauses_ = 0;
            pacing_works_until_ = now + core_.options.pacing_pause;
        } else {
            next_pause_ = now + ((1 << failed_pauses_) - 1) * core_.options.pacing_pause;
            failed_pauses_ = std::min(failed_pauses_ + 1, kBackoffDoublingsMax);
        }
        if (SessionState* const session = sessions_.find(pause.lane, pause.session))
            set(*session, ThrottleReason::pacing, false);
        return true;
    });
}

std::optional<Milliseconds> FlowControl::next_deadline() const {
    if (pauses_.empty()) return next_nacks_;
    return std::min(next_nacks_.value_or(Milliseconds::max()), pauses_.front().until);
}

}  // namespace lvt::broker
