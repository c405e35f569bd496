#include "broker/core/replication/read_index.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

ReplicaReport report_of(cluster::NodeId node, const ShardStatus& replica) {
    return {node, replica.state == cluster::GroupState::leader, replica.term, replica.last};
}

bool ReadIndex::is_reached_by(const ShardStatus& replica) const {
    return !replica.is_behind && !replica.has_diverged && replica.recorded >= log_begin &&
           std::min(replica.committed, replica.stored) >= index;
}

std::optional<ReadIndex> find_read_index(
    const ShardPlace& place, const ShardStatus& own, const std::vector<ReplicaReport>& reports) {
    std::size_t voters = 0;
    std::size_t replied = 0;
    for (const ShardPlace::Member& member : place.members) {
        if (member.part == ShardPart::left || !member.votes) continue;
        ++voters;
        if (std::ranges::find(reports, member.id, &ReplicaReport::node) != reports.end()) ++replied;
    }
    if (replied <= voters / 2) return std::nullopt;
    const auto newest = std::ranges::max_element(
        reports, {}, [](const ReplicaReport& one) { return std::pair(one.term, one.leads); });
    if (!newest->leads) return std::nullopt;
    return ReadIndex{newest->last, own.snapshot};
}

}  // namespace lvt::broker
