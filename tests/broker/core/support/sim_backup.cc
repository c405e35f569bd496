#include "tests/broker/core/support/sim_backup.h"

#include "broker/core/topology/topology.h"

#include <utility>

namespace lvt::broker {
namespace {

using storage::Lsn;

constexpr Milliseconds kAskAgainAfter{2000};

/// Appends durable commits to a store that is not running.
void append_commits(storage::MemoryStore& disk, std::vector<Bytes> commits) {
    ASSERT(disk.start({}).has_value());
    Lsn last = disk.durable();
    for (Bytes& commit : commits) disk.append(last = Lsn{last.value() + 1}, std::move(commit));
    ASSERT(disk.close().has_value());
}

}  // namespace

std::optional<SimCopy> salvage_disk(storage::MemoryStore disk, const LogCut& cut) {
    disk.crash();
    LogSalvage salvage(cut);
    ASSERT(disk.recover(salvage).has_value());
    for (const cluster::NodeId shard : salvage.short_logs())
        if (cut.ends.contains(shard)) return std::nullopt;
    append_commits(disk, salvage.take_commits().value());
    const Lsn copied = disk.durable();
    return SimCopy{std::move(disk), copied};
}

CommitRecorder::CommitRecorder(SimBroker& broker) {
    broker.on_commit = [this](Lsn lsn, ByteView record) { commits_[lsn] = record; };
}

bool SimBackup::step() {
    if (nodes_.is_frozen(node_) || !has_caught_up()) return false;
    const storage::MemoryStore& store = nodes_.node(node_).store();
    if (!disk_) {
        disk_ = store;
        disk_->crash();
        awaited_.clear();
        return step();
    }
    LogCut cut{disk_->durable()};
    for (const auto& [shard, awaited] : awaited_) cut.ends[shard] = awaited.index.value().index;
    std::vector<Bytes> later;
    for (std::uint64_t lsn = disk_->durable().value() + 1; lsn <= store.durable().value(); ++lsn) {
        Bytes groups = storage::group_entries_of(commits_.at(Lsn{lsn})).value();
        if (!groups.empty()) later.push_back(std::move(groups));
    }
    append_commits(*disk_, std::move(later));
    result_ = salvage_disk(std::move(*disk_), cut);
    return true;
}

bool SimBackup::has_caught_up() {
    const Milliseconds now = nodes_.node(node_).clock().now().monotonic;
    bool all = true;
    for (const ShardStatus& own : nodes_.node(node_).core().shard_status()) {
        Awaited& awaited = awaited_[own.shard];
        if (awaited.is_reached) continue;
        if (!awaited.index || now > awaited.asked_at + kAskAgainAfter) awaited = {ask(own), now};
        awaited.is_reached = awaited.index && awaited.index->is_reached_by(own);
        all = all && awaited.is_reached;
    }
    return all;
}

std::optional<ReadIndex> SimBackup::ask(const ShardStatus& own) {
    std::vector<ReplicaReport> reports;
    for (std::size_t at = 0; at < count_; ++at) {
        if (at != node_ && (nodes_.is_frozen(at) || !nodes_.joined(node_, at))) continue;
        for (const ShardStatus& replica : nodes_.node(at).core().shard_status()) {
            if (replica.shard == own.shard)
                reports.push_back(report_of(cluster::NodeId(at + 1), replica));
        }
    }
    return find_read_index(
        nodes_.node(node_).core().topology().shards().at(own.shard), own, reports);
}

}  // namespace lvt::broker
