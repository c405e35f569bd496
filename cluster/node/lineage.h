// A node that replaces its damaged data becomes a new member with a new ID. The new ID keeps the
// low 40 bits of the old one, so every member can tell which IDs belong to one node without any
// further state. This rule is frozen.
#pragma once

#include "cluster/raft/types.h"
#include "protocol/base/random.h"

#include <cstdint>

namespace lvt::cluster {

inline constexpr std::uint64_t kLineageMask = (std::uint64_t{1} << 40) - 1;

/// Returns true if the IDs are equal, or if repairs have led from one to the other.
constexpr bool is_same_node(NodeId a, NodeId b) {
    return ((a.value() ^ b.value()) & kLineageMask) == 0;
}

/// Returns true if the IDs are different members that belong to one node.
constexpr bool is_other_identity(NodeId a, NodeId b) { return a != b && is_same_node(a, b); }

/// Returns the ID with which the node rejoins after it has set the data of `old` aside.
inline NodeId successor_id(NodeId old, Random& random) {
    NodeId id = old;
    while (id == old || id == NodeId{})
        id = NodeId{(random.next() & ~kLineageMask) | (old.value() & kLineageMask)};
    return id;
}

}  // namespace lvt::cluster
