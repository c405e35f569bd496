#include "broker/core/replication/committed_entries.h"

#include "broker/core/commit/queue_log.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <map>
#include <utility>

namespace lvt::broker {

using cluster::LogIndex;

void CommittedEntries::add(
    LogIndex index, cluster::Term term, std::vector<QueueLogEntry> changes, bool has_pieces,
    Milliseconds now) {
    ASSERT(entries_.empty() || entries_.back().index < index);
    const bool is_mid_message = changes.empty() && (has_pieces || pieces_term_ == term);
    pieces_term_ = is_mid_message ? std::optional(term) : std::nullopt;
    entries_.push_back({index, std::move(changes), has_pieces, is_mid_message, now});
}

std::optional<Milliseconds> CommittedEntries::oldest() const {
    if (entries_.empty()) return std::nullopt;
    return entries_.front().added_at;
}

std::vector<CommittedEntries::Unsettled> CommittedEntries::unsettled(
    Milliseconds added_until) const {
    std::unordered_map<storage::QueueUid, SeqSet> later;
    std::vector<Unsettled> out(entries_.size());
    for (std::size_t i = entries_.size(); i-- > 0;) {
        for (std::size_t k = entries_[i].changes.size(); k-- > 0;) {
            const QueueLogEntry& one = entries_[i].changes[k];
            if (const auto* const runs = std::get_if<storage::SettledEntry>(&one)) {
                for (const storage::SeqRun& run : runs->runs) later[runs->queue].insert_run(run);
            } else if (const auto* const floor = std::get_if<storage::FloorEntry>(&one)) {
                later[floor->queue].raise_floor(floor->floor);
            } else if (const auto* const messages = std::get_if<MessagesEntry>(&one)) {
                SeqSet& settled = later[messages->queue];
                if (entries_[i].added_at <= added_until)
                    for (const storage::SeqRun& run : settled.missing(messages->run))
                        out[i].seqs[messages->queue].insert_run(run);
                if (settled.erase_run(messages->run) > 0) out[i].is_all = false;
            }
        }
    }
    return out;
}

std::optional<Bytes> CommittedEntries::with_only(const Unsettled& kept, ByteView payload) {
    const auto is_kept = [&kept](const storage::Target& target) {
        const auto seqs = kept.seqs.find(target.queue);
        return seqs != kept.seqs.end() && seqs->second.contains(target.seq);
    };
    storage::RecordWriter record;
    std::map<storage::QueueUid, SeqSet> dropped;
    std::vector<QueueLogEntry> change;
    bool keeps_pieces = false;
    const Result<void> walked =
        storage::for_each_entry(payload, [&](const storage::RecordEntry& entry) -> Result<void> {
            const auto* const message = std::get_if<storage::MessageEntry>(&entry);
            if (message == nullptr) {
                LVT_TRY(QueueLogReader().read(entry, change));
                for (const QueueLogEntry& one : change) broker::write(record, one);
                change.clear();
            } else if (std::ranges::none_of(message->targets, is_kept)) {
                for (const storage::Target& one : message->targets)
                    dropped[one.queue].insert(one.seq);
            } else if (message->body_id != 0) {
                keeps_pieces = true;
            } else {
                record.message(message->targets, message->header, message->content, {});
            }
            return {};
        });
    ASSERT(walked.has_value());
    if (keeps_pieces) return std::nullopt;
    for (const auto& [queue, seqs] : dropped) record.settled(queue, seqs.all_runs());
    return record.take();
}

LogIndex CommittedEntries::write(
    Milliseconds added_until, const PayloadOf& payload_of, CommitBuilder& commits) {
    if (entries_.empty() || entries_.front().added_at > added_until) return {};
    const std::vector<Unsettled> unsettled = this->unsettled(added_until);
    LogIndex last;
    for (std::size_t i = 0; !entries_.empty() && entries_.front().added_at <= added_until; ++i) {
        Entry entry = std::move(entries_.front());
        entries_.pop_front();
        if (!entry.is_mid_message) last = entry.index;
        if (!entry.has_pieces && unsettled[i].seqs.empty()) {
            for (QueueLogEntry& one : entry.changes) {
                if (const auto* const messages = std::get_if<MessagesEntry>(&one))
                    one = storage::SettledEntry{messages->queue, {messages->run}};
            }
            commits.add_agreed(std::move(entry.changes));
            continue;
        }
        const ByteView payload = payload_of(entry.index);
        const bool is_whole = entry.has_pieces || unsettled[i].is_all;
        if (const auto rest = is_whole ? std::nullopt : with_only(unsettled[i], payload))
            commits.add_agreed(*rest, QueueLogReader().read_all(*rest).value());
        else
            commits.add_agreed(payload, std::move(entry.changes));
    }
    return last;
}

}  // namespace lvt::broker
