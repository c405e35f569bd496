#include "broker/core/replication/shard_leftovers.h"

#include <algorithm>
#include <set>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// Returns the runs that the entry settles.
std::vector<storage::SeqRun> settled_by(const QueueLogEntry& change) {
    if (const auto* const settled = std::get_if<storage::SettledEntry>(&change))
        return settled->runs;
    const auto* const floor = std::get_if<storage::FloorEntry>(&change);
    if (!floor || floor->floor <= 1) return {};
    return {{1, floor->floor - 1}};
}

}  // namespace

bool ShardLeftovers::has_left(NodeId shard) const {
    const auto place = core_.topology.shards().find(shard);
    if (place == core_.topology.shards().end()) return false;
    return place->second.find(core_.node.id) && !place->second.has(core_.node.id);
}

void ShardLeftovers::on_timer() {
    if (core_.now.monotonic < next_check_) return;
    next_check_ = core_.now.monotonic + kInterval;
    const auto& shards = core_.topology.shards();
    if (std::ranges::none_of(shards, [this](const auto& one) { return has_left(one.first); }))
        return;
    std::set<NodeId> with_messages;
    core_.topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.replica && queue.replica->count() > 0 && has_left(queue.home))
            with_messages.insert(queue.home);
    });
    for (const NodeId shard : with_messages) {
        // The leader would mistake the request for the start of another copy.
        if (shards_.is_behind(shard)) continue;
        if (RemoteNode* const leader = peers_.reachable(shards.at(shard).server))
            tell(*leader, PeerAsksShard{shard, core_.commits.recorded(shard)});
    }
}

Result<void> ShardLeftovers::handle(const PeerShardState& state) {
    if (state.said.empty()) return {};
    LVT_TRY_ASSIGN(const std::vector<QueueLogEntry> changes, QueueLogReader().read_all(state.said));
    std::vector<QueueLogEntry> done;
    for (const QueueLogEntry& one : changes) {
        const QueueEntry* const queue = core_.topology.find_entry(queue_of(one));
        if (!queue || queue->home != state.shard || !queue->replica) continue;
        // This node lacks later messages. The record must not advance past them, because a copy
        // begins where the record ends.
        const storage::Seq end = queue->replica->next_seq();
        storage::SettledEntry settled{queue->uid, {}};
        for (const storage::SeqRun& run : settled_by(one)) {
            if (run.first >= end) continue;
            const storage::SeqRun here{run.first, std::min(run.count, end - run.first)};
            std::ranges::copy(
                queue->replica->settled().missing(here), std::back_inserter(settled.runs));
        }
        if (!settled.runs.empty()) done.emplace_back(std::move(settled));
    }
    if (done.empty()) return {};
    core_.commits.add_agreed(std::move(done));
    core_.commits.make_at(core_.now.monotonic + core_.options.state_interval);
    return {};
}

}  // namespace lvt::broker
