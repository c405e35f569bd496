// NodeMemory replaces the data directory of a test broker's node. It outlives the node's stops and
// crashes, and writes no file.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/durable_store.h"

#include <memory>

namespace lvt::broker {

struct NodeMemory {
    NodeMemory();

    /// A commit is durable as soon as it is appended. After close() the store can recover again.
    std::shared_ptr<storage::DurableStore> store;
    /// This is the encoded cluster::NodeState. It is empty until the node has stored one.
    Bytes cluster_state;
    /// The node starts without links to other nodes.
    bool starts_isolated = false;
};

}  // namespace lvt::broker
