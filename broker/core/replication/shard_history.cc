// What a shard's snapshots keep of its history, and what a replica does that contradicts it.
#include "broker/core/replication/shards.h"

#include <algorithm>

namespace lvt::broker {

using cluster::LogIndex;

namespace {

/// Other voters elect a leader within this time, and it sends a heartbeat.
constexpr Milliseconds kListenTime{5000};

}  // namespace

void Shards::note_marks(Shard& shard) {
    const cluster::LogStore& log = shard.group.log();
    if (shard.marked < log.snapshot_index()) {
        shard.marked = log.snapshot_index();
        read_marks(log.snapshot()->state, shard.marks);
    }
    while (shard.marked < std::min(shard.committed, log.last())) {
        shard.marked = next(shard.marked);
        const cluster::Entry& entry = log.at(shard.marked);
        if (entry.type == cluster::EntryType::command)
            read_marks(ShardEntry(entry.data).marks, shard.marks);
    }
}

/// Drops the entries that are in this node's commits from the log.
void Shards::cut_log(Shard& shard, std::size_t trailing_bytes) {
    // After a copy this node may have more than its log.
    const LogIndex index = std::min(shard.applied, shard.group.applied());
    if (index <= shard.group.log().snapshot_index()) return;
    Bytes marks;
    append_marks(marks, shard.marks);
    append_term_bounds(marks, shard.group.term_bounds(index));
    shard.group.take_snapshot(now_ms(shard), index, std::move(marks), trailing_bytes);
}

bool Shards::founds_alone(const ShardPlace& place) const {
    return place.members.front().id == core_.node.id &&
           std::ranges::count(place.members, true, &ShardPlace::Member::founder) == 1;
}

void Shards::hold(Shard& shard) const {
    shard.awaits_join = true;
    shard.listens_first =
        shard.group.configuration().voters() == 1 && !shard.is_standby(core_.node.id);
}

void Shards::await_join() {
    awaits_join_ = true;
    for (const auto& [id, shard] : shards_) hold(*shard);
    core_.output.group_messages.clear();
}

void Shards::on_joined() {
    awaits_join_ = false;
    for (const auto& [id, place] : core_.topology.shards()) {
        if (shards_.contains(id)) continue;
        join(id, place, std::nullopt);
        if (shards_.contains(id)) hold(*shards_.at(id));
    }
    for (const auto& [id, shard] : shards_) {
        if (!std::exchange(shard->awaits_join, false)) continue;
        if (core_.topology.shards().at(id).members.size() == 1) shard->listens_first = false;
        if (shard->listens_first) shard->hands_over_until = core_.now.monotonic + kListenTime;
        advance(*shard);
    }
}

bool Shards::has_diverged(cluster::NodeId shard) const {
    const auto found = shards_.find(shard);
    return found != shards_.end() && found->second->has_diverged();
}

std::uint64_t Shards::missing_definitions() const {
    const std::uint64_t applied = core_.topology.applied().index;
    std::uint64_t needed = applied;
    for (const auto& [id, shard] : shards_) {
        if (shard->seen >= shard->committed || shard->awaits_join || shard->is_behind()) continue;
        if (shard->group.state() != cluster::GroupState::leader || is_out(id)) continue;
        const cluster::Entry& entry = shard->group.log().at(next(shard->seen));
        if (entry.type == cluster::EntryType::command)
            needed = std::max(needed, ShardEntry(entry.data).index);
    }
    return needed - applied;
}

void Shards::report_divergence(Shard& shard, LogIndex index) {
    shard.elects_at.reset();
    const std::string reason = fmt::format(
        "the leader's log of shard {:016x} contradicts this node's at entry {}, as after a restore "
        "of the other members from older snapshots",
        shard.id.value(),
        index.value());
    core_.log.log(LogLevel::error, "cluster: {}", reason);
    if (core_.findings.damaged_replica.empty()) core_.findings.damaged_replica = reason;
}

}  // namespace lvt::broker
