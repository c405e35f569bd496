#include "broker/core/replication/unsubmitted_entries.h"

#include "protocol/base/assert.h"

#include <utility>

namespace lvt::broker {

namespace {

/// An entry ends when it reaches this size. The rest of an entry's capacity suffices for the
/// largest message that is not written in pieces.
constexpr std::size_t kFullEntryBytes = std::size_t{3} * 1024 * 1024;

}  // namespace

storage::RecordWriter& UnsubmittedEntries::writer() {
    // The next entry is probably as large as the last. Reserving avoids copies while it grows.
    if (writer_.empty()) writer_.reserve(last_entry_bytes_ * 5 / 4);
    return writer_;
}

bool UnsubmittedEntries::is_full() const { return writer_.size() >= kFullEntryBytes; }

void UnsubmittedEntries::end_entry(const PublishMarks& marks, std::uint64_t index) {
    if (writer_.empty()) return;
    entries_.push_back({make_shard_entry(writer_.take(), marks, index)});
    last_entry_bytes_ = entries_.back().bytes.size();
    is_in_commit_ = true;
}

void UnsubmittedEntries::add_pieces(Write write, std::uint64_t index) {
    entries_.push_back({{}, std::move(write), index});
    is_in_commit_ = true;
}

bool UnsubmittedEntries::end_commit() {
    ASSERT(!is_in_commit_ || !entries_.empty());
    if (is_in_commit_) entries_.back().ends_commit = true;
    return std::exchange(is_in_commit_, false);
}

UnsubmittedEntries::Taken UnsubmittedEntries::take(std::size_t pieces_max) {
    Taken taken;
    for (; !entries_.empty(); entries_.pop_front()) {
        Entry& entry = entries_.front();
        if (entry.write) {
            if (pieces_max == 0) break;
            --pieces_max;
            storage::RecordWriter pieces;
            entry.write(pieces);
            entry.bytes = make_shard_entry(pieces.take(), {}, entry.index);
        }
        taken.entries.push_back(std::move(entry.bytes));
        if (entry.ends_commit) taken.commit_ends.push_back(taken.entries.size());
    }
    return taken;
}

}  // namespace lvt::broker
