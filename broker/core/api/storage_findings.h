// What the core has found out about damaged and rolled-back data since it started.
#pragma once

#include "cluster/raft/types.h"
#include "storage/types.h"

#include <set>
#include <string>
#include <vector>

namespace lvt::broker {

struct StorageFindings {
    /// The queues that have had an unreadable message. Queue::is_damaged() tells if they still do.
    std::set<storage::QueueUid> damaged_queues;
    /// Describes the first unreadable message of a replicated queue. It is empty if there is none.
    std::string damaged_replica;
    /// The followers that have lost log entries which they had acknowledged, in order of discovery.
    std::vector<cluster::NodeId> rolled_back;
};

}  // namespace lvt::broker
