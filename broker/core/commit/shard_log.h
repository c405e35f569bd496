// ShardLog: the interface through which a commit writes its entries about replicated queues.
#pragma once

#include "cluster/raft/types.h"
#include "storage/record.h"

#include <cstdint>
#include <functional>

namespace lvt::broker {

class ShardLog {
public:
    /// Returns the writer for the shard's next log entry.
    virtual storage::RecordWriter& writer(cluster::NodeId shard) = 0;
    /// Adds a separate log entry, which holds only pieces of a large content. `write` is called
    /// when the entry is due, or never.
    virtual void add_pieces(
        cluster::NodeId shard, std::function<void(storage::RecordWriter&)> write) = 0;
    /// Returns an ID for a content in pieces that is unique in the whole cluster.
    virtual std::uint64_t new_body_id() = 0;

protected:
    ~ShardLog() = default;
};

}  // namespace lvt::broker
