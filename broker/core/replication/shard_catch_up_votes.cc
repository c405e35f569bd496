// How a member that cannot apply a shard's log takes part in the shard's Raft group.
//
// A member that is still copying the queues votes by its log. It is also a candidate of last
// resort: its log may be the longest of the remaining majority, so that no other member can win. As
// the leader it runs no queues. It commits its log, which gives the others complete records, and
// then hands the leadership over.
#include "broker/core/replication/shards.h"

#include <limits>

namespace lvt::broker {

namespace {

/// The limit of the log that grows while the member copies the queues.
constexpr std::size_t kBytesWhileBehind = 64 * 1024 * 1024;
/// The member stands for election this much later than members that could run the queues at once.
constexpr std::uint64_t kCandidacyDelayMs = 1500;
/// The same holds for a node that has not joined, which can take a few seconds.
constexpr std::uint64_t kUnjoinedDelayMs = 5000;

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
    // The leader sends dropped entries again. A leader that does not run the queues yet adds no
    // messages, and may need this member to commit its first entry.
    const bool has_leader = core_.topology.shards().at(shard.id).server != cluster::NodeId{};
    return !grows_log || !has_leader || shard.group.log().bytes() <= kBytesWhileBehind;
}

bool Shards::is_backed_up(const Shard& shard, const cluster::Message& message) const {
    // A copying member has a limit of its own, and any other one stops only for metadata.
    if (shard.is_behind() || shard.seen >= shard.committed) return false;
    if (shard.group.log().bytes() <= 2 * core_.options.shard_log_bytes_max) return false;
    // A new leader may need this member to commit its first entry.
    if (core_.topology.shards().at(shard.id).server == cluster::NodeId{}) return false;
    const auto* const append = std::get_if<cluster::AppendEntries>(&message.body);
    return append ? !append->entries.empty()
                  : std::holds_alternative<cluster::InstallSnapshot>(message.body);
}

void Shards::save_log(Shard& shard, const cluster::Snapshot& snapshot) {
    // The leader may have been the only other member with the end of this log. One leader wrote
    // all entries of a term in order, so those before a snapshot of that term are committed.
    const cluster::LogStore& log = shard.group.log();
    if (!shard.is_behind() && log.last() < snapshot.index &&
        log.term_of(log.last()) == snapshot.term) {
        shard.committed = std::max(shard.committed, log.last());
        apply(shard);
    }
    write_all_committed(shard);
}

std::uint64_t Shards::next_tick_ms(const Shard& shard) const {
    const std::uint64_t deadline = shard.group.deadline_ms();
    if (shard.group.state() != cluster::GroupState::follower || shard.group.has_diverged())
        return deadline;
    if (!shard.is_behind()) return deadline + (shard.awaits_join ? kUnjoinedDelayMs : 0);
    if (shard.is_standby(core_.node.id)) return std::numeric_limits<std::uint64_t>::max();
    return deadline + kCandidacyDelayMs;
}

}  // namespace lvt::broker
