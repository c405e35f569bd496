// What the test kit needs from the core: an observer, timers that follow its clock, and a list of
// unfinished work.
#include "broker/core/api/pending_work.h"
#include "broker/core/core_state.h"

#include <fmt/format.h>

namespace lvt::broker {

void CoreState::set_observer(CoreObserver& observer) {
    core_.observer = &observer;
    core_.any_traced = true;
    core_.clock.follow_wall_clock();
}

void CoreState::catch_up(Time now) {
    core_.now = now;
    queue_limits_.make_timers_due();
    on_timer(now);
    if (!core_.commits.enabled() || !core_.commits.deadline()) return;
    catch_up_ticket_ = core_.commits.ticket();
    core_.commits.request();
}

PendingWork CoreState::pending_work() const {
    PendingWork out;
    out.node = core_.node.id;
    if (core_.serves()) out.next_timer = queue_limits_.next_timer();
    if (has_work_left()) out.tasks.emplace_back("has work left for its next turn");
    if (!core_.commits.durable(catch_up_ticket_) || core_.commits.unsynced_bytes() > 0)
        out.tasks.emplace_back("waits for a commit");
    core_.topology.for_each_queue([&](const Queue& queue) {
        const Bytes& name = queue.entry.name;
        if (queue.reading || queue.loading)
            out.tasks.push_back(fmt::format("reads messages of queue '{}'", name));
        if (queue.entry.going || queue.entry.is_judged)
            out.tasks.push_back(fmt::format("deletes queue '{}'", name));
        if (dispatcher_.is_held_back(queue))
            out.tasks.push_back(fmt::format("takes over queue '{}'", name));
    });
    if (!core_.clustered()) return out;
    if (changes_.is_awaited()) out.tasks.emplace_back("waits for a change of definitions");
    if (acks_.holds_any()) out.tasks.emplace_back("holds acks until publishes are stored");
    out.awaits_leader = retries_.next_deadline() || consumer_failover_.next_deadline() ||
                        !core_.awaiting_leader.empty();
    for (const auto& [id, peer] : peers_.all()) {
        if (!peer->up) continue;
        const bool is_busy = !peer->held.empty() || !peer->awaited.empty() || !peer->moves.empty();
        out.streams[id] = {peer->batches_sent, peer->batches_received, is_busy};
    }
    return out;
}

}  // namespace lvt::broker
