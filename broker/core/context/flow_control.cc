#include "broker/core/context/flow_control.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/remote/remote_publishes.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Between two looks at publishers that have waited too long; each lets one read of them in.
constexpr Milliseconds kNackPause{250};
/// More publishers than this are counted only, an alarm.
constexpr std::uint64_t kNamedMax = 20;
/// What a connection may put in during a memory alarm, beyond what it takes out.
constexpr std::uint64_t kSparedBytes = 16 * 1024;

const char* reason_of(AlarmState alarm) {
    return alarm.memory && alarm.disk ? "low on memory & disk"
           : alarm.memory             ? "low on memory"
                                      : "low on disk";
}

}  // namespace

void FlowControl::on_alarm(AlarmState alarm) {
    if (alarm == own_alarm_) return;
    own_alarm_ = alarm;
    for (const auto& [id, peer] : peers_.all()) tell(*peer, PeerAlarm{alarm.memory, alarm.disk});
    refresh();
}

/// Publishers wait for every node of the cluster, as RabbitMQ's do.
void FlowControl::refresh() {
    AlarmState alarm = own_alarm_;
    for (const auto& [id, peer] : peers_.all()) {
        alarm.memory |= peer->alarm.memory;
        alarm.disk |= peer->alarm.disk;
    }
    // Other nodes tell no more than that they have one.
    alarm.spares_small = own_alarm_.spares_small && alarm.memory == own_alarm_.memory;
    for (const auto& [id, peer] : peers_.all()) alarm.spares_small &= !peer->alarm.memory;
    if (alarm == core_.alarm) return;
    if (!core_.alarm.any()) {
        for (const auto& lane : sessions_.all()) {
            for (const auto& session : lane)
                if (session) session->spared_bytes = 0;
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

/// Who takes out about as much as it puts in may go on: it is not what memory is short of.
bool FlowControl::is_spared(SessionState& session, const Message& message) const {
    if (!core_.alarm.spares_small || core_.alarm.disk) return false;
    session.spared_bytes += message.charge();
    return session.spared_bytes <= kSparedBytes;
}

void FlowControl::hold_back(SessionState& session, const Message& message) {
    if (core_.alarm.any() && !session.blocked && !is_spared(session, message)) block(session);
    if (message.persistent() && core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max)
        throttle(session);
}

void FlowControl::throttle(SessionState& session) {
    if (session.throttled) return;
    session.throttled = any_ = true;
    if (!session.blocked) core_.effects(session.lane).push_back(Throttle{session.id, true});
}

void FlowControl::hold_back_if_behind(SessionState& session, const Route& route) {
    if (session.throttled) return;
    for (const Queue* const queue : route.queues) {
        if (!queue->behind) continue;
        session.throttled_for = queue->uid;
        return throttle(session);
    }
}

void FlowControl::block(SessionState& session) {
    session.blocked = any_ = true;
    session.blocked_since = core_.now.monotonic;
    session.let_in = false;
    core_.effects(session.lane).push_back(Blocked{session.id, reason_of(core_.alarm)});
    if (!session.throttled) core_.effects(session.lane).push_back(Throttle{session.id, true});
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

void FlowControl::hold_back(ChannelState& channel, Publish& command) {
    SessionState& session = *channel.session;
    if (session.internal && command.publish_seqno && session.client_properties.find(kNackOnAlarm)) {
        core_.effects(session.lane).push_back(nack(channel, command.publish_seqno));
        ++nacks_;
        return;
    }
    sessions_.pause(channel);
    channel.alarmed = true;
    channel.deferred.push_front(std::move(command));
    if (std::exchange(session.let_in, false) && !session.throttled)
        core_.effects(session.lane).push_back(Throttle{session.id, true});
}

void FlowControl::nack_overdue() {
    if (!next_nacks_ || *next_nacks_ > core_.now.monotonic) return;
    next_nacks_.reset();
    std::vector<ChannelKey> overdue;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || !session->blocked) continue;
            const Milliseconds due = session->blocked_since + core_.options.blocked_nack_after;
            const Milliseconds look = std::max(due, core_.now.monotonic + kNackPause);
            next_nacks_ = std::min(next_nacks_.value_or(look), look);
            if (due > core_.now.monotonic) continue;
            for (const auto& [id, channel] : session->channels) {
                if (channel->alarmed) overdue.push_back(key_of(*channel));
            }
        }
    }
    for (const ChannelKey& key : overdue) nack_overdue(key);
}

/// Its publishes that wait for their confirm, up to one that does not. What stands between them is carried out.
void FlowControl::nack_overdue(const ChannelKey& key) {
    for (;;) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) return;
        SessionState& session = *channel->session;
        if (!channel->alarmed) {
            // More may be on its way to us: it is read once, unless another channel holds what cannot be nacked.
            for (const auto& [id, other] : session.channels) {
                if (other->alarmed) return;
            }
            if (session.throttled || std::exchange(session.let_in, true)) return;
            core_.effects(session.lane).push_back(Throttle{session.id, false});
            return;
        }
        const auto& publish = std::get<Publish>(channel->deferred.front());
        if (!publish.publish_seqno) return;
        core_.effects(session.lane).push_back(nack(*channel, publish.publish_seqno));
        ++nacks_;
        channel->refuses_moves = true;
        channel->deferred.pop_front();
        channel->alarmed = false;
        sessions_.resume(*channel);
    }
}

void FlowControl::release() {
    const bool alarm = core_.alarm.any();
    const bool disk_behind =
        core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max / 2 ||
        remote_publishes_.peers_behind();
    if (alarm && disk_behind) return;
    any_ = false;
    std::vector<ChannelKey> released;
    for (auto& lane : sessions_.all()) {
        for (auto& session : lane) {
            if (!session || !(session->blocked || session->throttled)) continue;
            if (session->blocked && !alarm) {
                session->blocked = false;
                core_.effects(session->lane).push_back(Blocked{session->id, {}});
                for (const auto& [id, channel] : session->channels) {
                    if (std::exchange(channel->alarmed, false))
                        released.push_back(key_of(*channel));
                }
            }
            const Queue* const queue = core_.topology.find_queue(session->throttled_for);
            if (!disk_behind && !(queue && queue->behind)) {
                session->throttled = false;
                session->throttled_for = {};
            }
            if (session->blocked || session->throttled)
                any_ = true;
            else if (!session->waits_for_turn)
                core_.effects(session->lane).push_back(Throttle{session->id, false});
        }
    }
    if (!alarm) next_nacks_.reset();
    for (const ChannelKey& key : released) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
    }
}

}  // namespace lvt::broker
