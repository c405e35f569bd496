// An entry of a shard's log: what a commit would say of its queues, and which publishes are in them by then.
//
//   payload of a commit | { u64 node, u64 its start, u64 number of its last publish here } * | u32 how many | u64 index
//
// `index` is that of the metadata group's log that the queues need. A snapshot's state has the marks alone.
#pragma once

#include "broker/core/topology/topology.h"
#include "protocol/base/bytes.h"

#include <deque>
#include <map>

namespace lvt::broker {

/// By node: up to which number its publishes are in the shard's queues, and in which of its processes.
using PublishMarks = std::map<cluster::NodeId, AppliedLog::Mark>;

void append_marks(Bytes& to, const PublishMarks& marks);
void read_marks(ByteView bytes, PublishMarks& marks);

Bytes make_shard_entry(Bytes payload, const PublishMarks& marks, std::uint64_t index);

/// Its parts, for as long as the octets live.
struct ShardEntry {
    explicit ShardEntry(ByteView data);

    ByteView payload;
    ByteView marks;
    std::uint64_t index = 0;
};

/// The publishes that the node which serves a shard has taken. A commit may need several entries, of which only the first ones may be agreed on:
/// each has the marks of what is whole in it and before it.
class TakenPublishes {
public:
    explicit TakenPublishes(const PublishMarks& agreed = {}) : taken_(agreed), written_(agreed) {}

    /// False where it was taken before. `position`: how many messages were added to commits before it.
    bool take(cluster::NodeId node, AppliedLog::Mark mark, std::uint64_t position);
    /// Of those before this position.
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
