// How a node transfers the leadership of a shard to another member.
#include "broker/core/replication/shards.h"

#include <limits>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// A Raft group abandons a handover after an election timeout.
constexpr Milliseconds kHandoverTime{600};
constexpr Milliseconds kHandoverInterval{2000};
/// If a queue has more runs of delivered messages than this, all its messages count as delivered.
constexpr std::size_t kHandedOutRunsMax = 50'000;
/// The approximate size of one entry with such runs.
constexpr std::size_t kHandedOutBytes = 1024 * 1024;

}  // namespace

void Shards::resign() {
    for (const auto& [id, shard] : shards_)
        if (shard->serves) hand_over(*shard);
}

void Shards::tell_handed_out(Shard& shard) {
    std::vector<Bytes> entries;
    storage::RecordWriter said;
    const auto end_one = [&] {
        if (!said.empty())
            entries.push_back(make_shard_entry(said.take(), {}, core_.topology.applied().index));
    };
    for (const storage::DeliveredAtStopEntry& one : listener_.handed_out(shard.id)) {
        if (one.runs.size() > kHandedOutRunsMax) continue;
        said.delivered_at_stop(one.queue, one.runs);
        if (said.size() >= kHandedOutBytes) end_one();
    }
    end_one();
    if (entries.empty()) return;
    (void)shard.group.submit(now_ms(shard), std::move(entries));
    take(shard);
}

void Shards::stop_serving(Shard& shard) {
    shard.opens.reset();
    if (shard.serves) {
        listener_.on_handover();
        // The pending changes go into the log, so that the next leader has what local clients have
        // published without confirms.
        submit();
        submit(shard, std::numeric_limits<std::size_t>::max());
        tell_handed_out(shard);
        lose(shard);
    }
    // Nothing can be added to the log during the handover.
    shard.hands_over_until = core_.now.monotonic + kHandoverTime;
    shard.next_handover = core_.now.monotonic + kHandoverInterval;
}

void Shards::hand_over(Shard& shard) {
    stop_serving(shard);
    const auto& members = core_.topology.shards().at(shard.id).members;
    for (std::size_t tries = 0; tries < members.size(); ++tries) {
        const ShardPlace::Member& next = members[shard.heir++ % members.size()];
        if (next.id == core_.node.id || next.part != ShardPart::keeps || !next.online) continue;
        if (shard.group.transfer(now_ms(shard), next.id).has_value()) break;
    }
    take(shard);
}

bool Shards::hand_over(NodeId id, NodeId to) {
    const auto found = shards_.find(id);
    if (found == shards_.end() || to == core_.node.id) return false;
    Shard& shard = *found->second;
    // A leader whose disk hangs may never open the shard, so only its Raft state counts here.
    if (shard.group.state() != cluster::GroupState::leader) return false;
    const ShardPlace::Member* const heir = core_.topology.shards().at(id).find(to);
    if (!heir || heir->part != ShardPart::keeps || !heir->online) return false;
    if (shard.group.configuration().role_of(to) != cluster::Role::voter) return false;
    stop_serving(shard);
    const bool begun = shard.group.transfer(now_ms(shard), to).has_value();
    take(shard);
    return begun;
}

}  // namespace lvt::broker
