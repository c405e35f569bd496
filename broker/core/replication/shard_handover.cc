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
constexpr std::size_t kDeliveredRunsMax = 50'000;
/// The approximate size of one entry with such runs.
constexpr std::size_t kDeliveredEntryBytes = 1024 * 1024;

}  // namespace

void Shards::resign() {
    for (const auto& [id, shard] : shards_)
        if (shard->leads_term) hand_over(*shard);
}

void Shards::log_delivered(Shard& shard) {
    std::vector<Bytes> entries;
    storage::RecordWriter changes;
    const auto end_one = [&] {
        if (!changes.empty())
            entries.push_back(make_shard_entry(changes.take(), {}, core_.topology.applied().index));
    };
    for (const storage::DeliveredAtStopEntry& one : listener_.unacknowledged(shard.id)) {
        if (one.runs.size() > kDeliveredRunsMax) continue;
        changes.delivered_at_stop(one.queue, one.runs);
        if (changes.size() >= kDeliveredEntryBytes) end_one();
    }
    end_one();
    if (entries.empty()) return;
    (void)shard.group.submit(now_ms(shard), std::move(entries));
    handle_output(shard);
}

void Shards::begin_handover(Shard& shard) {
    shard.opening_term.reset();
    if (shard.leads_term) {
        listener_.on_handover();
        // The pending changes go into the log, so that the next leader has what local clients have
        // published without confirms.
        submit();
        submit(shard, std::numeric_limits<std::size_t>::max());
        log_delivered(shard);
        lose(shard);
    }
    // Nothing can be added to the log during the handover.
    shard.hands_over_until = core_.now.monotonic + kHandoverTime;
    shard.next_handover = core_.now.monotonic + kHandoverInterval;
}

void Shards::hand_over(Shard& shard) {
    begin_handover(shard);
    const auto& members = core_.topology.shards().at(shard.id).members;
    for (std::size_t tries = 0; tries < members.size(); ++tries) {
        const ShardPlace::Member& next = members[shard.successor++ % members.size()];
        if (next.id == core_.node.id || next.part != ShardPart::keeps || !next.online) continue;
        if (shard.group.transfer(now_ms(shard), next.id).has_value()) break;
    }
    handle_output(shard);
}

bool Shards::hand_over(NodeId id, NodeId to) {
    const auto found = shards_.find(id);
    if (found == shards_.end() || to == core_.node.id) return false;
    Shard& shard = *found->second;
    // A leader whose disk hangs may never open the shard, so only its Raft state counts here.
    if (shard.group.state() != cluster::GroupState::leader || shard.listens_first) return false;
    const ShardPlace::Member* const successor = core_.topology.shards().at(id).find(to);
    if (!successor || successor->part != ShardPart::keeps) return false;
    // A node that has not joined has no streams, which would tell it who is online.
    if (!successor->online && !shard.awaits_join) return false;
    if (shard.group.configuration().role_of(to) != cluster::Role::voter) return false;
    begin_handover(shard);
    const bool begun = shard.group.transfer(now_ms(shard), to).has_value();
    handle_output(shard);
    return begun;
}

}  // namespace lvt::broker
