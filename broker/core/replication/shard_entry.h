// The format of an entry in a shard's log. The entry holds the changes of the shard's queues, and
// marks that say which publishes the queues include by then.
//
//   commit payload | { u64 node, u64 start number, u64 last publish } * | u32 count | u64 index
//
// A large commit takes several entries of one term. The highest bit of `count` is set in all but
// the last, which alone has marks. The pieces of its large messages precede them, in entries
// without that bit, because pieces change no queue.
//
// `index` is the position in the metadata group's log that the queues require. The state of a
// snapshot holds the marks, and then the log's TermBounds:
//
//   { u64 node, u64 start number, u64 last publish } * | { u64 0, u64 index, u64 term } *
//
// From feature level 0.5 on, each node has a second mark, under the bitwise complement of its ID. All
// of its publishes after that number were accepted. Earlier versions take it for another node's.
//
// Version 0.3.0 reads the bounds as marks of a node 0, and may copy the last one into its entries.
#pragma once

#include "broker/core/topology/topology.h"
#include "cluster/raft/history.h"
#include "protocol/base/bytes.h"

#include <map>
#include <utility>

namespace lvt::broker {

/// For each node, the number of its last publish in the shard's queues, and its start number.
using PublishMarks = std::map<cluster::NodeId, AppliedLog::Mark>;

void append_marks(Bytes& to, const PublishMarks& marks);
void read_marks(ByteView bytes, PublishMarks& marks);
void append_term_bounds(Bytes& to, const cluster::TermBounds& bounds);
cluster::TermBounds read_term_bounds(ByteView state);

Bytes make_shard_entry(Bytes payload, const PublishMarks& marks, std::uint64_t index);
/// Returns an entry that a later one of the same commit follows.
Bytes make_continued_shard_entry(Bytes payload, std::uint64_t index);

/// The parts of an entry. They are views into `data`, which must outlive them.
struct ShardEntry {
    explicit ShardEntry(ByteView data);

    ByteView payload;
    ByteView marks;
    std::uint64_t index = 0;
    bool is_continued = false;
};

/// A commit takes effect with its last entry, or not at all.
enum class CommitFate : std::uint8_t { whole, undecided, abandoned };

/// Judges the commit of the entry at `index`. `entry_at` returns a `const cluster::Entry&`.
template <class EntryAt>
CommitFate fate_of_commit(cluster::LogIndex index, cluster::LogIndex last, EntryAt entry_at) {
    for (const cluster::Term term = entry_at(index).term; index <= last; index = next(index)) {
        const cluster::Entry& entry = entry_at(index);
        if (entry.term != term) return CommitFate::abandoned;
        if (entry.type == cluster::EntryType::command && !ShardEntry(entry.data).is_continued)
            return CommitFate::whole;
    }
    return CommitFate::undecided;
}

/// The publishes that a shard's leader has accepted.
class TakenPublishes {
public:
    explicit TakenPublishes(PublishMarks committed = {}) : marks_(std::move(committed)) {}

    /// Returns false for a duplicate.
    bool take(cluster::NodeId node, AppliedLog::Mark mark);
    /// Records whether the queues have accepted a publish for which take() has returned true.
    void note_answer(cluster::NodeId node, AppliedLog::Mark mark, bool is_accepted);
    /// Returns true if the leader that took this publish is known to have accepted it.
    bool was_accepted(cluster::NodeId node, AppliedLog::Mark mark) const;
    const PublishMarks& marks() const { return marks_; }

private:
    PublishMarks marks_;
};

}  // namespace lvt::broker
