// SimBackup backs up a node of a simulated cluster in the steps of the verb `backup`, with the
// product's read index and salvage.
#pragma once

#include "broker/core/replication/log_salvage.h"
#include "broker/core/replication/read_index.h"
#include "tests/broker/core/support/sim_cluster.h"

#include <map>
#include <optional>

namespace lvt::broker {

/// Appends the ends of the logs, as salvage_store() does. Returns nothing if a log is too short
/// for the cut.
std::optional<SimCopy> salvage_disk(storage::MemoryStore disk, const LogCut& cut);

/// Remembers all commits of a node, because its journal is retired during a simulated backup.
class CommitRecorder {
public:
    explicit CommitRecorder(SimBroker& broker);

    const Bytes& at(storage::Lsn lsn) const { return commits_.at(lsn); }

private:
    std::map<storage::Lsn, Bytes> commits_;
};

class SimBackup {
public:
    /// The cluster has `count` nodes. All arguments must outlive this object, which must not
    /// outlive the node's process.
    SimBackup(SimCluster& nodes, std::size_t count, std::size_t node, const CommitRecorder& commits)
        : nodes_(nodes), count_(count), node_(node), commits_(commits) {}

    std::size_t node() const { return node_; }
    /// Continues as far as possible without running the cluster. Returns true at the end.
    bool step();
    /// Requires that step() has returned true. It is empty if the command would fail.
    std::optional<SimCopy>& result() { return result_; }

private:
    /// Returns true if every replica of the node has reached a read index.
    bool has_caught_up();
    std::optional<ReadIndex> ask(const ShardStatus& own);

    SimCluster& nodes_;
    const std::size_t count_;
    const std::size_t node_;
    const CommitRecorder& commits_;
    struct Awaited {
        std::optional<ReadIndex> index;
        Milliseconds asked_at{0};
        bool is_reached = false;
    };
    std::map<cluster::NodeId, Awaited> awaited_;
    /// This is the node's store at the cut.
    std::optional<storage::MemoryStore> disk_;
    std::optional<SimCopy> result_;
};

}  // namespace lvt::broker
