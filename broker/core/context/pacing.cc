#include "broker/core/context/pacing.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// So many ready messages keep consumers busy until the publisher is read again.
constexpr std::uint64_t kCaughtUp = 256;
/// Consumers that acknowledge less in a pause are slow.
constexpr std::uint64_t kFastAcks = 400;
/// After a pause in vain nobody is paused for twice as long as after the one before. The first may be in vain because the machine is busy.
constexpr int kRestDoublingsMax = 7;

/// Its acknowledgements would wait too.
bool consumes(const SessionState& session) {
    return std::ranges::any_of(session.channels, [](const auto& one) {
        return !one.second->consumers.empty() || one.second->remote;
    });
}

}  // namespace

bool Pacing::is_worth_a_pause(const Queue& queue) const {
    if (core_.options.pacing_pause == Milliseconds(0) || core_.now.monotonic < next_try_)
        return false;
    return queue.unacked > 0 && queue.order.ready() >= 2 * kCaughtUp;
}

void Pacing::on_flood(SessionState& session, const Queue& queue) {
    if (!is_worth_a_pause(queue) || consumes(session)) return;
    const auto is_it = [&](const Paused& one) {
        return !one.peer && one.lane == session.lane && one.session == session.id;
    };
    if (std::ranges::any_of(paused_, is_it)) return;
    pause({session.lane, session.id}, queue);
    core_.effects(session.lane).push_back(Throttle{session.id, true});
}

void Pacing::on_flood(RemoteNode& peer, const Queue& queue) {
    if (peer.paced || !is_worth_a_pause(queue)) return;
    peer.paced = true;
    pause({.peer = &peer}, queue);
}

void Pacing::pause(Paused who, const Queue& queue) {
    who.queue = queue.uid;
    who.acks = queue.stats.deliveries.ack;
    who.until = core_.now.monotonic + core_.options.pacing_pause;
    paused_.push_back(who);
}

void Pacing::resume(const Paused& who) {
    if (who.peer) {
        who.peer->paced = false;
        if (const std::uint64_t up_to = std::exchange(who.peer->withheld, 0))
            tell_published(*who.peer, up_to);
        return;
    }
    const SessionState* const session = sessions_.find(who.lane, who.session);
    if (session && !session->blocked && !session->throttled && !session->waits_for_turn)
        core_.effects(who.lane).push_back(Throttle{who.session, false});
}

void Pacing::release() {
    const Milliseconds now = core_.now.monotonic;
    std::erase_if(paused_, [&](const Paused& one) {
        const Queue* const queue = core_.topology.find_queue(one.queue);
        const bool caught_up = !queue || queue->order.ready() <= kCaughtUp;
        if (!caught_up && now < one.until) return false;
        if (caught_up || queue->stats.deliveries.ack >= one.acks + kFastAcks) {
            in_vain_ = 0;
            works_until_ = now + core_.options.pacing_pause;
        } else {
            next_try_ = now + ((1 << in_vain_) - 1) * core_.options.pacing_pause;
            in_vain_ = std::min(in_vain_ + 1, kRestDoublingsMax);
        }
        resume(one);
        return true;
    });
}

}  // namespace lvt::broker
