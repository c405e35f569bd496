#include "broker/core/replication/committed_entries.h"

#include "broker/core/commit/queue_log.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

using cluster::LogIndex;

namespace {

void extend_runs(std::vector<storage::SeqRun>& runs, storage::SeqRun run) {
    if (!runs.empty() && runs.back().end() == run.first)
        runs.back().count += run.count;
    else
        runs.push_back(run);
}

}  // namespace

void CommittedEntries::add(
    LogIndex index, cluster::Term term, std::vector<QueueLogEntry> changes, bool has_pieces,
    Milliseconds now, bool is_continued) {
    ASSERT(entries_.empty() || entries_.back().index < index);
    const bool is_mid_message = changes.empty() && (has_pieces || pieces_term_ == term);
    pieces_term_ = is_mid_message ? std::optional(term) : std::nullopt;
    for (const QueueLogEntry& one : changes) {
        if (const auto* const settled = std::get_if<storage::SettledEntry>(&one)) {
            Settled& known = settled_[settled->queue];
            ++known.changes;
            for (const storage::SeqRun& run : settled->runs) known.seqs.insert_run(run);
            consumed_until_ = now + kIntervalsMax * interval_;
        } else if (const auto* const messages = std::get_if<MessagesEntry>(&one)) {
            // An earlier settle meant other messages, which had these seqs and were not committed.
            const auto known = settled_.find(messages->queue);
            if (known != settled_.end()) known->second.seqs.erase_run(messages->run);
        }
    }
    std::size_t bytes = sizeof(Entry) + changes.capacity() * sizeof(QueueLogEntry);
    if (has_pieces || !changes.empty()) bytes += payload_of_(index).size();
    bytes_ += bytes;
    entries_.push_back(
        {index, std::move(changes), has_pieces, is_mid_message, is_continued, now, bytes});
}

std::optional<Milliseconds> CommittedEntries::deadline() const {
    if (entries_.empty()) return std::nullopt;
    return std::max(entries_.front().added_at + interval_, next_check_);
}

void CommittedEntries::clear() {
    entries_.clear();
    bytes_ = 0;
    settled_.clear();
    pieces_term_.reset();
}

LogIndex CommittedEntries::write_due(Milliseconds now) {
    if (entries_.empty() || now < deadline()) return {};
    // Entries are written up to one step early, so that many of them share a commit.
    const Milliseconds step = interval_ / 2;
    next_check_ = now + step;
    const bool expects_settles = now < consumed_until_ && now < entries_.back().added_at + step;
    return write_while([&](const Entry& entry, Needed needed) {
        const bool waits = expects_settles && needed != Needed::none && !entry.has_pieces;
        return entry.added_at + (waits ? kIntervalsMax : 1) * interval_ <= next_check_;
    });
}

LogIndex CommittedEntries::write_down_to(std::size_t bytes_max) {
    return write_while(
        [&](const Entry&, Needed needed) { return bytes_ > bytes_max || needed == Needed::none; });
}

LogIndex CommittedEntries::write_while(const std::function<bool(const Entry&, Needed)>& is_due) {
    LogIndex last;
    Skipped skipped;
    for (bool is_in_commit = false; !entries_.empty(); entries_.pop_front()) {
        Entry& entry = entries_.front();
        const Needed needed = needed_of(entry);
        if (!is_in_commit && !is_due(entry, needed)) break;
        is_in_commit = entry.is_continued;
        if (!entry.is_mid_message) last = entry.index;
        bytes_ -= entry.bytes;
        std::optional<Bytes> rest;
        if (needed == Needed::some) rest = without_settled(payload_of_(entry.index), skipped);
        for (const QueueLogEntry& one : entry.changes) forget(one);
        if (rest) {
            commits_.add_agreed(*rest, QueueLogReader().read_all(*rest).value());
        } else if (needed != Needed::none) {
            commits_.add_agreed(payload_of_(entry.index), std::move(entry.changes));
        } else {
            std::erase_if(entry.changes, [&skipped](const QueueLogEntry& one) {
                const auto* const messages = std::get_if<MessagesEntry>(&one);
                if (messages != nullptr) extend_runs(skipped[messages->queue], messages->run);
                return messages != nullptr;
            });
            commits_.add_agreed(std::move(entry.changes));
        }
    }
    std::vector<QueueLogEntry> settles;
    settles.reserve(skipped.size());
    for (auto& [queue, runs] : skipped)
        settles.emplace_back(storage::SettledEntry{queue, std::move(runs)});
    commits_.add_agreed(std::move(settles));
    return last;
}

CommittedEntries::Needed CommittedEntries::needed_of(const Entry& entry) const {
    if (entry.has_pieces) return Needed::all;
    std::uint64_t count = 0;
    std::uint64_t unsettled = 0;
    for (const QueueLogEntry& one : entry.changes) {
        const auto* const messages = std::get_if<MessagesEntry>(&one);
        if (messages == nullptr) continue;
        count += messages->run.count;
        const auto known = settled_.find(messages->queue);
        if (known == settled_.end()) {
            unsettled += messages->run.count;
            continue;
        }
        for (const storage::SeqRun& run : known->second.seqs.missing(messages->run))
            unsettled += run.count;
    }
    if (unsettled == 0) return Needed::none;
    return unsettled == count ? Needed::all : Needed::some;
}

std::optional<Bytes> CommittedEntries::without_settled(ByteView payload, Skipped& skipped) const {
    const auto is_settled = [this](const storage::Target& target) {
        const auto known = settled_.find(target.queue);
        return known != settled_.end() && known->second.seqs.contains(target.seq);
    };
    storage::RecordWriter record;
    std::vector<QueueLogEntry> change;
    std::vector<storage::Target> dropped;
    bool keeps_pieces = false;
    const Result<void> walked =
        storage::for_each_entry(payload, [&](const storage::RecordEntry& entry) -> Result<void> {
            const auto* const message = std::get_if<storage::MessageEntry>(&entry);
            if (message == nullptr) {
                LVT_TRY(QueueLogReader().read(entry, change));
                for (const QueueLogEntry& one : change) write(record, one);
                change.clear();
            } else if (std::ranges::all_of(message->targets, is_settled)) {
                dropped.insert(dropped.end(), message->targets.begin(), message->targets.end());
            } else if (message->body_id != 0) {
                keeps_pieces = true;
            } else {
                record.message(message->targets, message->header, message->content, {});
            }
            return {};
        });
    ASSERT(walked.has_value());
    if (keeps_pieces) return std::nullopt;
    for (const storage::Target& one : dropped) extend_runs(skipped[one.queue], {one.seq, 1});
    return record.take();
}

void CommittedEntries::forget(const QueueLogEntry& change) {
    const auto* const settled = std::get_if<storage::SettledEntry>(&change);
    if (settled == nullptr) return;
    Settled& known = settled_.at(settled->queue);
    for (const storage::SeqRun& run : settled->runs) known.seqs.erase_run(run);
    if (--known.changes == 0) settled_.erase(settled->queue);
}

}  // namespace lvt::broker
