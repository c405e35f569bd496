#include "broker/core/commit/recovery.h"

#include "broker/core/api/metadata_command.h"
#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

using storage::Lsn;

namespace {

// The metadata of a snapshot has this frozen format:
//   u8 format version (1) | metadata version u64 | next queue uid u64 | { u32 length, command } *
constexpr std::uint8_t kMetadataFormat = 1;

/// Adapts a definition for a node that starts alone from a copy of another node's data. It drops
/// everything about the cluster, exclusive queues, and objects that are not durable.
std::optional<MetadataCommand> without_cluster(const MetadataCommand& command) {
    const bool of_cluster =
        std::holds_alternative<NoteApplied>(command) ||
        std::holds_alternative<BeginSeed>(command) || std::holds_alternative<ForgetNode>(command) ||
        std::holds_alternative<BeginRun>(command) || std::holds_alternative<FoundShards>(command) ||
        std::holds_alternative<ChangeShard>(command);
    if (of_cluster) return std::nullopt;
    const auto* const exchange = std::get_if<PutExchange>(&command);
    if (exchange && !exchange->durable) return std::nullopt;
    MetadataCommand own = command;
    if (auto* const delays = std::get_if<PutDelayQueue>(&own)) delays->home = {};
    if (auto* const queue = std::get_if<PutQueue>(&own)) {
        if (!queue->durable || queue->exclusive) return std::nullopt;
        queue->home = {};
    }
    return own;
}

}  // namespace

Result<SnapshotMetadata> decode_snapshot_metadata(ByteView bytes) {
    ByteReader in(bytes);
    const std::uint8_t format = in.u8();
    if (format != kMetadataFormat) {
        return Error{ErrorKind::unsupported, fmt::format("metadata of version {}", format)};
    }
    const std::uint64_t version = in.u64();
    const storage::QueueUid queue_uid_max(in.u64());
    LVT_TRY_ASSIGN(auto&& commands, read_commands(in, "metadata"));
    return SnapshotMetadata{version, queue_uid_max, std::move(commands)};
}

Result<void> Recovery::on_snapshot(storage::StateSnapshot snapshot) {
    LVT_TRY_ASSIGN(const SnapshotMetadata& metadata, decode_snapshot_metadata(snapshot.metadata));
    commits_.set_metadata_version(metadata.version);
    topology_.reserve_queue_uids(metadata.queue_uid_max);
    for (const MetadataCommand& command : metadata.commands)
        LVT_TRY(recover_metadata(snapshot.as_of, command));
    for (const storage::QueueState& state : snapshot.queues) {
        if (QueueRecord* const record = topology_.find_record(state.queue))
            *record = QueueRecord(state, snapshot.as_of);
    }
    return {};
}

Result<void> Recovery::on_commit(Lsn lsn, ByteView record) {
    return storage::for_each_entry(record, [&](const storage::RecordEntry& entry) {
        if (const auto* const metadata = std::get_if<storage::MetadataEntry>(&entry))
            return recover(lsn, *metadata);
        if (const auto* const group = std::get_if<storage::GroupEntry>(&entry))
            return recover(lsn, *group);
        return recover_queues(lsn, entry);
    });
}

Result<void> Recovery::on_message(Lsn lsn, storage::MessageEntry& entry) {
    std::erase_if(entry.targets, [&](const storage::Target& target) {
        QueueRecord* const record = topology_.find_record(target.queue);
        if (!record || !record->lives(target.seq)) return true;
        if (!entry.content.empty()) return false;
        log_.log(
            LogLevel::critical,
            "queue '{}': message {} is lost, its content is missing from the store",
            topology_.find_entry(target.queue)->name,
            target.seq);
        record->apply(lsn, storage::SettledEntry{target.queue, {{target.seq, 1}}});
        return true;
    });
    return {};
}

Result<void> Recovery::recover_queues(Lsn lsn, const storage::RecordEntry& entry) {
    queue_entries_.clear();
    LVT_TRY(queue_log_.read(entry, queue_entries_));
    for (const QueueLogEntry& one : queue_entries_) {
        if (QueueRecord* const record = topology_.find_record(queue_of(one)))
            record->apply(lsn, one);
    }
    return {};
}

Result<void> Recovery::recover(Lsn lsn, const storage::MetadataEntry& entry) {
    if (entry.version <= commits_.metadata_version()) return {};
    LVT_TRY_ASSIGN(const auto& command, decode_metadata(entry.command));
    commits_.set_metadata_version(entry.version);
    return recover_metadata(lsn, command);
}

Result<void> Recovery::recover_metadata(Lsn lsn, const MetadataCommand& command) {
    if (lsn > copied_) return topology_.apply(command);
    if (const auto* const noted = std::get_if<NoteApplied>(&command))
        topology_.reserve_queue_uids(noted->uid_max);
    const std::optional<MetadataCommand> own = without_cluster(command);
    return own ? topology_.apply(*own) : Result<void>();
}

Result<void> Recovery::recover(Lsn lsn, const storage::GroupEntry& entry) {
    if (lsn <= copied_) return {};
    return group_logs_[cluster::GroupId(entry.group)].replay(entry.record);
}

storage::StateSnapshot make_snapshot(
    const Topology& topology, const CommitBuilder& commits, bool clustered) {
    storage::StateSnapshot snapshot;
    snapshot.as_of = commits.durable_lsn();
    ByteWriter out(snapshot.metadata);
    out.u8(kMetadataFormat);
    out.u64(commits.metadata_version());
    out.u64(topology.next_queue_uid().value() - 1);
    // A cluster's commands begin with its level.
    if (!clustered) out.long_string(encode_metadata(RaiseFeatureLevel{topology.feature_level()}));
    for (MetadataCommand& command :
         clustered ? topology.cluster_commands() : topology.durable_commands()) {
        // The snapshot covers a shard's log only as far as durable commits have recorded it.
        auto* const mark = std::get_if<NoteApplied>(&command);
        if (mark && mark->is_of_shard()) mark->number = commits.recorded(mark->origin);
        out.long_string(encode_metadata(command));
    }
    topology.for_each_entry([&](const QueueEntry& entry) {
        if (const QueueRecord* const record = entry.record())
            snapshot.queues.push_back(record->state(entry.uid));
    });
    return snapshot;
}

}  // namespace lvt::broker
