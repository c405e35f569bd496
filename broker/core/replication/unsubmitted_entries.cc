#include "broker/core/replication/unsubmitted_entries.h"

#include <utility>

namespace lvt::broker {

namespace {

/// An entry ends when it reaches this size. The rest of an entry's capacity suffices for the
/// largest message that is not written in pieces.
constexpr std::size_t kFullEntryBytes = std::size_t{3} * 1024 * 1024;

}  // namespace

storage::RecordWriter& UnsubmittedEntries::writer(std::uint64_t index) {
    if (writer_.size() >= kFullEntryBytes) {
        last_entry_bytes_ = writer_.size();
        continued_.push_back(make_continued_shard_entry(writer_.take(), index));
    }
    // The next entry is probably as large as the last. Reserving avoids copies while it grows.
    if (writer_.empty()) writer_.reserve(last_entry_bytes_ * 5 / 4);
    return writer_;
}

void UnsubmittedEntries::add_pieces(Write write, std::uint64_t index) {
    entries_.push_back({{}, std::move(write), index});
}

bool UnsubmittedEntries::end_commit(const PublishMarks& marks, std::uint64_t index) {
    if (writer_.empty() && continued_.empty()) return false;
    for (Bytes& one : std::exchange(continued_, {})) entries_.push_back({std::move(one)});
    entries_.push_back({make_shard_entry(writer_.take(), marks, index)});
    entries_.back().ends_commit = true;
    last_entry_bytes_ = entries_.back().bytes.size();
    return true;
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
