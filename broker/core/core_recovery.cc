// The end of a start, and what a clean stop leaves behind.
#include "broker/core/core_state.h"
#include "broker/core/delivery/attempts.h"

#include <algorithm>

namespace lvt::broker {

using storage::Lsn;
using storage::Seq;

Result<void> CoreState::finish_recovery(Lsn last, Time now) {
    core_.now = now;
    core_.clock.restore(now, core_.topology);
    core_.commits.set_last(last);
    definitions_.apply_changed_policies();
    core_.topology.for_each_queue([this](Queue& queue) {
        queue_limits_.restore(queue);
        queue.served_since = core_.commits.ticket().value();
    });
    if (!core_.clustered() && core_.topology.applied().index > 0) {
        return Error{
            ErrorKind::invalid,
            "cluster.listener: the data directory belongs to a node of a cluster; the key must be "
            "set"};
    }
    if (!core_.clustered() && core_.topology.vhosts().empty() &&
        !core_.options.default_vhost.empty()) {
        for (const MetadataCommand& command : definitions_.defaults())
            definitions_.change(command, true);
    }
    definitions_.restore();
    // A cluster's level rises with an entry of its log.
    if (core_.topology.applied().index == 0 && !core_.topology.vhosts().empty())
        definitions_.raise_level(kFeatureLevel);
    paging_.reclaim_when_empty();
    sampler_.restore(core_.topology, stats());
    return shards_.restore(recovery_.take_shard_logs(), last);
}

/// What retires may hold all that there is of the group's log: that is written anew first.
void CoreState::on_want_snapshot(Lsn last, Time /*now*/) {
    // A checkpoint can be larger than what one retirement frees, so it serves as many as it can.
    if (core_.clustered() && last >= checkpoint_at_)
        core_.output.checkpoint_wanted = true;
    else
        snapshot_wanted_ = true;
}

/// When the last connection has gone: exactly which of the waiting messages were handed out before.
void CoreState::write_clean_stop() {
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (session) return;
        }
    }
    if (!core_.commits.enabled()) {
        stop_ticket_ = core_.commits.ticket();
        return;
    }
    shards_.resign();
    // A rejected message is still in its queue until its dead letter has arrived.
    const auto in_transit = mover_.unsettled_originals();
    core_.topology.for_each_queue([&](Queue& queue) {
        if (!queue.persistent) return;
        withdraw_stored_attempt(core_, queue);
        SeqSet delivered = queue.returned();
        if (const auto found = in_transit.find(queue.uid); found != in_transit.end()) {
            for (const storage::SeqRun& run : found->second.all_runs()) delivered.insert_run(run);
        }
        if (queue.pending_dead_letters) {
            queue.pending_dead_letters->for_each([&](const QueuedMessage& entry) {
                if (entry.delivered) delivered.insert(entry.seq);
            });
        }
        core_.commits.add_delivered_at_stop(queue.uid, delivered.all_runs());
    });
    stop_ticket_ = core_.commits.ticket();
    shards_.on_built(core_.commits.build(core_.output.store, core_.topology));
}

}  // namespace lvt::broker
