// ShardLog: where the next commit puts what it has to say of replicated queues.
#pragma once

#include "cluster/raft/types.h"
#include "storage/record.h"

#include <cstdint>
#include <functional>

namespace lvt::broker {

class ShardLog {
public:
    /// For what the shard's nodes are to agree on next. The first `written` of CommitBuilder::messages_added() are written whole, or need not be.
    virtual storage::RecordWriter& writer(cluster::NodeId shard, std::uint64_t written) = 0;
    /// An entry of its own, behind what was written so far: pieces of a large content and nothing else. `write` is called when the entry's turn
    /// has come, or never.
    virtual void add_pieces(
        cluster::NodeId shard, std::uint64_t written,
        std::function<void(storage::RecordWriter&)> write) = 0;
    /// Of a content in pieces: no other one has it, at no node.
    virtual std::uint64_t new_body_id() = 0;

protected:
    ~ShardLog() = default;
};

}  // namespace lvt::broker
