#include "broker/core/replication/log_salvage.h"

#include "broker/core/replication/shard_entry.h"

#include <algorithm>

namespace lvt::broker {

LogSalvage::LogSalvage(cluster::NodeId node, storage::Lsn copied, LogSink& log)
    : recovery_(topology_, commits_, log) {
    topology_.set_node(node);
    recovery_.set_copied(copied);
}

Result<std::vector<Bytes>> LogSalvage::take_commits() {
    std::vector<Bytes> commits;
    for (auto& [group, log] : recovery_.take_shard_logs()) {
        LVT_TRY(log.finish_replay());
        LVT_TRY(salvage(cluster::NodeId{group.value()}, log, commits));
    }
    return commits;
}

Result<void> LogSalvage::salvage(
    cluster::NodeId shard, const cluster::LogStore& log, std::vector<Bytes>& commits) {
    const auto& marks = topology_.applied().marks;
    const auto mark = marks.find(shard);
    const cluster::LogIndex applied{mark == marks.end() ? 0 : mark->second.number};
    // A replica that was still copying has a gap between its queues and its log.
    if (applied < log.snapshot_index()) return {};
    for (cluster::LogIndex index = next(applied); index <= log.last(); index = next(index)) {
        if (log.at(index).type != cluster::EntryType::command) continue;
        const ShardEntry entry(log.at(index).data);
        const auto changes = recovery_.queue_log().read_all(entry.payload);
        if (changes.has_error()) return changes.error();
        // The entry may name a queue whose declaration this node has missed. No later queue may
        // get that uid, and with it the messages.
        NoteApplied note{0, shard, 0, index.value(), {}};
        for (const QueueLogEntry& change : *changes)
            note.uid_max = std::max(note.uid_max, queue_of(change));
        commits_.set_metadata_version(commits_.metadata_version() + 1);
        storage::RecordWriter record;
        record.append(entry.payload);
        record.metadata(commits_.metadata_version(), encode_metadata(note));
        commits.push_back(record.take());
    }
    return {};
}

}  // namespace lvt::broker
