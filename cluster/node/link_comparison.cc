#include "cluster/node/link_comparison.h"

#include <algorithm>

namespace lvt::cluster {

std::vector<NodeId> LinkComparison::update(
    std::uint64_t now_ms, const Links& own, const std::map<NodeId, Links>& others) {
    std::map<NodeId, std::uint64_t> better;
    std::vector<NodeId> out;
    for (const auto& [id, links] : others) {
        if (!own.contains(id) || links.size() <= own.size() || !std::ranges::includes(links, own))
            continue;
        const auto known = better_since_ms_.find(id);
        const std::uint64_t since_ms = known == better_since_ms_.end() ? now_ms : known->second;
        better[id] = since_ms;
        if (now_ms >= since_ms + kTimeoutMs) out.push_back(id);
    }
    better_since_ms_ = std::move(better);
    return out;
}

}  // namespace lvt::cluster
