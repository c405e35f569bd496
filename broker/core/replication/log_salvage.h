// LogSalvage turns the ends of a member's shard logs into ordinary commits.
//
// A follower stores an entry before it learns that the entry is committed. After the loss of a
// majority it never learns that, although the entry's messages may have been confirmed.
#pragma once

#include "broker/core/commit/commit_builder.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

class LogSalvage {
public:
    /// `node` has written the store, except for the commits up to `copied`.
    LogSalvage(cluster::NodeId node, storage::Lsn copied, LogSink& log);

    /// The store's recovery must be given to this visitor first.
    storage::RecoveryVisitor& visitor() { return recovery_; }
    /// Returns the commits to append, in order. Each notes its place in its log, so a salvage that
    /// was interrupted can be repeated.
    Result<std::vector<Bytes>> take_commits();

private:
    Result<void> salvage(
        cluster::NodeId shard, const cluster::LogStore& log, std::vector<Bytes>& commits);

    Topology topology_;
    CommitBuilder commits_{true};
    Recovery recovery_;
};

}  // namespace lvt::broker
