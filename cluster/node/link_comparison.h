// LinkComparison: finds the members that reach more of the cluster than this node does. It does no
// I/O and has no clock.
#pragma once

#include "cluster/raft/types.h"

#include <cstdint>
#include <map>
#include <set>
#include <vector>

namespace lvt::cluster {

class LinkComparison {
public:
    /// Reports of other members are up to 3 s old, so a shorter difference may be a node that has
    /// just started or ended.
    static constexpr std::uint64_t kTimeoutMs = 4000;

    /// The members that a node can exchange messages with, including itself.
    using Links = std::set<NodeId>;

    /// Returns the members among `own` that have reached all of `own`, and at least one more, for
    /// kTimeoutMs. `now_ms` is monotonic.
    std::vector<NodeId> update(
        std::uint64_t now_ms, const Links& own, const std::map<NodeId, Links>& others);

private:
    std::map<NodeId, std::uint64_t> better_since_ms_;
};

}  // namespace lvt::cluster
