#include "broker/core/replication/committed_entries.h"

#include "protocol/base/assert.h"

#include <unordered_map>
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

std::vector<bool> CommittedEntries::settled() const {
    std::unordered_map<storage::QueueUid, SeqSet> later;
    std::vector<bool> out(entries_.size(), true);
    for (std::size_t i = entries_.size(); i-- > 0;) {
        for (std::size_t k = entries_[i].changes.size(); k-- > 0;) {
            const QueueLogEntry& one = entries_[i].changes[k];
            if (const auto* const runs = std::get_if<storage::SettledEntry>(&one)) {
                for (const storage::SeqRun& run : runs->runs) later[runs->queue].insert_run(run);
            } else if (const auto* const floor = std::get_if<storage::FloorEntry>(&one)) {
                later[floor->queue].raise_floor(floor->floor);
            } else if (const auto* const messages = std::get_if<MessagesEntry>(&one)) {
                SeqSet& settled = later[messages->queue];
                if (!settled.missing(messages->run).empty()) out[i] = false;
                settled.erase_run(messages->run);
            }
        }
    }
    return out;
}

LogIndex CommittedEntries::write(
    Milliseconds added_until, const PayloadOf& payload_of, CommitBuilder& commits) {
    if (entries_.empty() || entries_.front().added_at > added_until) return {};
    const std::vector<bool> settled = this->settled();
    LogIndex last;
    for (std::size_t i = 0; !entries_.empty() && entries_.front().added_at <= added_until; ++i) {
        Entry entry = std::move(entries_.front());
        entries_.pop_front();
        if (!entry.is_mid_message) last = entry.index;
        if (entry.has_pieces || !settled[i]) {
            commits.add_agreed(payload_of(entry.index), std::move(entry.changes));
            continue;
        }
        for (QueueLogEntry& one : entry.changes) {
            if (const auto* const messages = std::get_if<MessagesEntry>(&one))
                one = storage::SettledEntry{messages->queue, {messages->run}};
        }
        commits.add_agreed(std::move(entry.changes));
    }
    return last;
}

}  // namespace lvt::broker
