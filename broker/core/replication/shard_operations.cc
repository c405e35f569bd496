// The operators' requests to the shards that this node is a member of.
#include "broker/core/replication/shards.h"

namespace lvt::broker {

using cluster::NodeId;

bool Shards::shorten_log(NodeId id) {
    const auto found = shards_.find(id);
    if (found == shards_.end()) return false;
    shorten_log(*found->second, trailing_bytes());
    handle_output(*found->second);
    return true;
}

std::uint64_t Shards::log_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, shard] : shards_) bytes += shard->group.log().bytes();
    return bytes;
}

std::vector<ShardStatus> Shards::status() const {
    std::vector<ShardStatus> out;
    for (const auto& [id, shard] : shards_) {
        if (is_out(id)) continue;
        const cluster::RaftGroup& group = shard->group;
        out.push_back(
            {id,
             group.state(),
             shard->is_behind(),
             group.term(),
             group.log().last(),
             group.stored(),
             group.commit_index(),
             shard->applied,
             group.log().snapshot_index(),
             shard->commit_time,
             group.log().bytes(),
             cluster::LogIndex{core_.commits.recorded(id)},
             shard->has_diverged()});
    }
    return out;
}

}  // namespace lvt::broker
