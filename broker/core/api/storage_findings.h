// StorageFindings: the damaged and rolled-back data that the core has found since it started.
#pragma once

#include "cluster/raft/types.h"
#include "storage/types.h"

#include <set>
#include <string>
#include <vector>

namespace lvt::broker {

struct StorageFindings {
    /// These queues have had an unreadable message. Queue::is_damaged() says if they still do.
    std::set<storage::QueueUid> damaged_queues;
    /// Describes the first replica that is unreadable or has diverged. It is empty if none is.
    std::string damaged_replica;
    /// These followers have lost log entries that they had acknowledged, in order of discovery.
    std::vector<cluster::NodeId> rolled_back;
};

}  // namespace lvt::broker
