// How a member that is still copying a shard's queues takes part in the shard's Raft group.
//
// It votes by its log. It is also a candidate of last resort: its log may be the longest of the
// remaining majority, so that no other member can win. As the leader it serves nothing. It commits
// its log, which gives the others complete records, and then hands the leadership over.
#include "broker/core/replication/shards.h"

#include <limits>

namespace lvt::broker {

namespace {

/// The limit of the log that grows while the member copies the queues.
constexpr std::size_t kBytesWhileBehind = 64 * 1024 * 1024;
/// The member stands for election this much later than members that could serve at once.
constexpr std::uint64_t kCandidacyDelayMs = 1500;

}  // namespace

bool Shards::admits_while_behind(Shard& shard, const cluster::Message& message) {
    if (std::holds_alternative<cluster::TimeoutNow>(message.body)) return false;
    // A newcomer may have become a voter without knowing it.
    if (std::holds_alternative<cluster::RequestVote>(message.body)) {
        shard.group.forget_silent_leader(now_ms(shard));
        return true;
    }
    if (shard.is_standby(core_.node.id)) return false;
    const bool grows_log = std::holds_alternative<cluster::AppendEntries>(message.body) ||
                           std::holds_alternative<cluster::InstallSnapshot>(message.body);
    // The leader sends dropped entries again. A leader that does not serve yet adds no messages,
    // and may need this member to commit its first entry.
    const bool is_served = core_.topology.shards().at(shard.id).server != cluster::NodeId{};
    return !grows_log || !is_served || shard.group.log().bytes() <= kBytesWhileBehind;
}

std::uint64_t Shards::next_tick_ms(const Shard& shard) const {
    const std::uint64_t deadline = shard.group.deadline_ms();
    if (!shard.is_behind() || shard.group.state() != cluster::GroupState::follower) return deadline;
    if (shard.is_standby(core_.node.id)) return std::numeric_limits<std::uint64_t>::max();
    return deadline + kCandidacyDelayMs;
}

}  // namespace lvt::broker
