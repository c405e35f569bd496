// The format of an entry in a shard's log. The entry holds the changes of the shard's queues, and
// marks that say which publishes the queues include by then.
//
//   commit payload | { u64 node, u64 start number, u64 last publish } * | u32 count | u64 index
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

#include <deque>
#include <map>

namespace lvt::broker {

/// For each node, the number of its last publish in the shard's queues, and its start number.
using PublishMarks = std::map<cluster::NodeId, AppliedLog::Mark>;

void append_marks(Bytes& to, const PublishMarks& marks);
void read_marks(ByteView bytes, PublishMarks& marks);
void append_term_bounds(Bytes& to, const cluster::TermBounds& bounds);
cluster::TermBounds read_term_bounds(ByteView state);

Bytes make_shard_entry(Bytes payload, const PublishMarks& marks, std::uint64_t index);

/// The parts of an entry. They are views into `data`, which must outlive them.
struct ShardEntry {
    explicit ShardEntry(ByteView data);

    ByteView payload;
    ByteView marks;
    std::uint64_t index = 0;
};

/// The publishes that a shard's leader has accepted. A commit may need several entries, of which
/// Raft may commit only the first few. So each entry has the marks of the publishes that are
/// complete in it or before it.
class TakenPublishes {
public:
    explicit TakenPublishes(const PublishMarks& committed = {})
        : taken_(committed), written_(committed) {}

    /// Returns false for a duplicate. `position` is the number of messages that were added to
    /// commits before this publish.
    bool take(cluster::NodeId node, AppliedLog::Mark mark, std::uint64_t position);
    /// Records whether the queues have accepted a publish for which take() has returned true.
    void note_answer(cluster::NodeId node, AppliedLog::Mark mark, bool is_accepted);
    /// Returns true if the leader that took this publish is known to have accepted it.
    bool was_accepted(cluster::NodeId node, AppliedLog::Mark mark) const;
    /// Returns the marks of the publishes before `position`.
    const PublishMarks& marks_before(std::uint64_t position);

private:
    struct Unwritten {
        cluster::NodeId node;
        AppliedLog::Mark mark;
        std::uint64_t position = 0;
    };

    PublishMarks taken_;
    PublishMarks written_;
    std::deque<Unwritten> unwritten_;
};

}  // namespace lvt::broker
