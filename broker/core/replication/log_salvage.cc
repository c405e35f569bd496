#include "broker/core/replication/log_salvage.h"

#include "broker/core/api/metadata_command.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/record/stream_record.h"
#include "broker/core/replication/shard_entry.h"

#include <algorithm>
#include <iterator>

namespace lvt::broker {

using cluster::LogIndex;
using cluster::NodeId;
using storage::Lsn;

namespace {

/// Calls `visit(storage::QueueUid)` for each queue that the entry of a commit names. It skips counts,
/// because version 0.4.0 writes some deduplication IDs into the log of another shard.
template <class Visit>
void for_each_queue_in(const storage::RecordEntry& entry, Visit visit) {
    if (std::holds_alternative<storage::CountsEntry>(entry)) return;
    std::visit(
        [&](const auto& one) {
            if constexpr (requires { one.targets; }) {
                for (const storage::Target& target : one.targets) visit(target.queue);
            } else if constexpr (requires { one.queue; }) {
                visit(one.queue);
            }
        },
        entry);
}

/// Returns false if the entry says that messages are consumed, or gives the size of the rest.
bool keeps_all_messages(const storage::RecordEntry& entry) {
    if (const auto* const counts = std::get_if<storage::CountsEntry>(&entry))
        return counts->seq != storage::kBodyBytesSeq && !StreamRecord::is_offset_part(counts->seq);
    return !std::holds_alternative<storage::SettledEntry>(entry) &&
           !std::holds_alternative<storage::FloorEntry>(entry);
}

}  // namespace

LogIndex LogSalvage::Tail::contiguous_end() const {
    LogIndex end = applied;
    while (entries.contains(next(end))) end = next(end);
    return end;
}

Result<void> LogSalvage::on_snapshot(storage::StateSnapshot snapshot) {
    LVT_TRY_ASSIGN(const SnapshotMetadata metadata, decode_snapshot_metadata(snapshot.metadata));
    metadata_version_ = metadata.version;
    for (const MetadataCommand& command : metadata.commands) note_metadata({}, command);
    return {};
}

Result<void> LogSalvage::on_commit(Lsn lsn, ByteView record) {
    return storage::for_each_entry(record, [&](const storage::RecordEntry& entry) -> Result<void> {
        if (const auto* const group = std::get_if<storage::GroupEntry>(&entry))
            return replay_group(lsn, *group);
        for_each_queue_in(entry, [&](storage::QueueUid queue) { queue_changed_in_[queue] = lsn; });
        const auto* const metadata = std::get_if<storage::MetadataEntry>(&entry);
        // Version 0 is the padding of a commit that was lost.
        if (metadata == nullptr || metadata->version == 0) return {};
        LVT_TRY_ASSIGN(const MetadataCommand command, decode_metadata(metadata->command));
        metadata_version_ = std::max(metadata_version_, metadata->version);
        note_metadata(lsn, command);
        return {};
    });
}

Result<void> LogSalvage::on_message(Lsn /*lsn*/, storage::MessageEntry& message) {
    // No message is read, so the store needs no index of them.
    message.targets.clear();
    return {};
}

void LogSalvage::note_metadata(Lsn lsn, const MetadataCommand& command) {
    const auto* const note = std::get_if<NoteApplied>(&command);
    if (note == nullptr) return;
    metadata_index_ = std::max(metadata_index_, note->index);
    if (!note->is_of_shard()) return;
    Tail& tail = tails_[note->origin];
    tail.applied = std::max(tail.applied, LogIndex{note->number});
    tail.entries.erase(tail.entries.begin(), tail.entries.upper_bound(tail.applied));
    tail.changed_in = lsn;
}

Result<void> LogSalvage::replay_group(Lsn lsn, const storage::GroupEntry& group) {
    LVT_TRY_ASSIGN(std::vector<cluster::LogItem> items, cluster::decode_log_record(group.record));
    if (group.group == cluster::kMetadataGroup.value()) {
        // A node writes an empty metadata log before it joins a cluster, and after a salvage. The
        // shard logs before it belong to a cluster that has ended.
        if (items.size() == 1 && std::holds_alternative<cluster::ResetItem>(items.front())) {
            for (auto& [shard, tail] : tails_) tail = {.applied = tail.applied};
        }
        return {};
    }
    const NodeId shard{group.group};
    tails_[shard].changed_in = lsn;
    for (cluster::LogItem& item : items) {
        if (auto* const entries = std::get_if<cluster::EntriesItem>(&item))
            add_entries(lsn, shard, std::move(*entries));
        else if (
            const auto* const cut = std::get_if<cluster::SnapshotItem>(&item);
            cut != nullptr && cut->replaces_log)
            install(shard, cut->snapshot);
    }
    return {};
}

void LogSalvage::add_entries(Lsn lsn, NodeId shard, cluster::EntriesItem item) {
    Tail& tail = tails_[shard];
    for (std::size_t i = 0; i < item.entries.size(); ++i) {
        const LogIndex index{item.first.value() + i};
        cluster::Entry& entry = item.entries[i];
        const auto known = tail.entries.find(index);
        // A checkpoint writes the same entries again.
        if (index <= tail.applied ||
            (known != tail.entries.end() && known->second.entry.term == entry.term))
            continue;
        tail.entries.erase(tail.entries.lower_bound(index), tail.entries.end());
        if (index > end_of(shard)) entry.data = {};
        tail.entries.emplace(index, StoredEntry{std::move(entry), lsn});
    }
}

void LogSalvage::install(NodeId shard, const cluster::Snapshot& snapshot) {
    Tail& tail = tails_[shard];
    tail.snapshot = snapshot.index;
    if (snapshot.index <= tail.applied) return;
    // One leader wrote all entries of a term in order. So the entries lead to the snapshot if the
    // last one up to its index has its term, as is true of a checkpoint's own snapshot.
    const auto after = tail.entries.upper_bound(snapshot.index);
    if (after == tail.entries.begin() || std::prev(after)->second.entry.term != snapshot.term)
        tail.entries.clear();
}

LogIndex LogSalvage::end_of(NodeId shard) const {
    const auto end = cut_.ends.find(shard);
    return end == cut_.ends.end() ? LogIndex{kAllCommits.value()} : end->second;
}

std::set<NodeId> LogSalvage::short_logs() const {
    std::set<NodeId> out;
    for (const auto& [shard, end] : cut_.ends)
        if (!tails_.contains(shard)) out.insert(shard);
    for (const auto& [shard, tail] : tails_) {
        const LogIndex last = std::max(
            tail.snapshot, tail.entries.empty() ? LogIndex{} : tail.entries.rbegin()->first);
        if (tail.contiguous_end() < (cut_.ends.contains(shard) ? end_of(shard) : last))
            out.insert(shard);
    }
    return out;
}

Result<std::vector<Bytes>> LogSalvage::take_commits() {
    std::vector<Bytes> commits;
    for (const auto& [shard, tail] : tails_) {
        Result<std::vector<Bytes>> of_shard = salvage(shard, tail);
        if (of_shard.has_error()) return of_shard;
        std::ranges::move(*of_shard, std::back_inserter(commits));
    }
    return commits;
}

Result<std::vector<Bytes>> LogSalvage::salvage(NodeId shard, const Tail& tail) {
    std::vector<Bytes> commits;
    const LogIndex end = std::min(tail.contiguous_end(), end_of(shard));
    const auto entry_at = [&tail](LogIndex at) -> const cluster::Entry& {
        return tail.entries.at(at).entry;
    };
    bool is_outdated = false;
    for (const auto& [index, stored] : tail.entries) {
        if (index > end) break;
        if (stored.entry.type != cluster::EntryType::command) continue;
        if (fate_of_commit(index, end, entry_at) != CommitFate::whole) continue;
        const ShardEntry entry(stored.entry.data);
        // The entry may name a queue whose declaration this node has missed. No later queue may
        // get that uid, and with it the messages. A move to that queue must keep its original.
        NoteApplied note{0, shard, 0, index.value(), {}};
        const bool settles = stored.lsn <= cut_.settles_up_to && entry.index <= metadata_index_;
        const auto note_queue = [&](storage::QueueUid queue) {
            note.uid_max = std::max(note.uid_max, queue);
            // An earlier version opens a backup without its logs, and then reuses their seqs.
            is_outdated = is_outdated || queue_changed_in_[queue] > tail.changed_in;
        };
        LVT_TRY_ASSIGN(
            const Bytes payload,
            storage::filter_entries(entry.payload, [&](const storage::RecordEntry& one) {
                for_each_queue_in(one, note_queue);
                return settles || keeps_all_messages(one);
            }));
        storage::RecordWriter record;
        if (!payload.empty()) record.append(payload);
        record.metadata(++metadata_version_, encode_metadata(note));
        commits.push_back(record.take());
    }
    if (!is_outdated) return commits;
    outdated_.insert(shard);
    return std::vector<Bytes>();
}

}  // namespace lvt::broker
