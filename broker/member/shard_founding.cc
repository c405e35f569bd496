#include "broker/member/shard_founding.h"

#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/replicate_parameter.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// The first clients wait at most this long for shards to be created.
constexpr Milliseconds kShardFoundingTimeout{5000};
/// This is the initial interval between further shards. It doubles with each such shard per node.
constexpr Milliseconds kFurtherInterval{1000};
constexpr std::size_t kDoublingsMax = 20;

}  // namespace

Replicate ShardFounding::wanted() const {
    return replicate_in_force(core_.topology(), config_.replicate);
}

bool ShardFounding::is_possible(const ClusterStatus& cluster) const {
    const std::size_t nodes = cluster.nodes.size();
    // Two of three nodes can form a cluster. The third one gets its replicas when it joins.
    if (nodes < 2 || std::max(nodes, cluster.nodes_wanted) < ShardPlace::kCopies) return false;
    // A founder that has not begun to run yet would leave its shard without a leader.
    return std::ranges::all_of(cluster.nodes, [&](const ClusterStatus::Node& node) {
        return node.id == cluster.self_id || !node.facts.empty();
    });
}

void ShardFounding::on_leading(const std::vector<cluster::NodeId>& members) {
    if (!core_.topology().applied().seeded) return;
    const auto& shards = core_.topology().shards();
    const QueueMigration& old_queues = migration_.update(core_.topology(), wanted());
    ChangeDefinitions change{old_queues.moves, {}};
    std::ranges::move(
        place_shards(shards, members, old_queues.alone, sharing_.understaffed()),
        std::back_inserter(change.commands));
    std::ranges::move(
        place_missing_delay_queues(core_.topology(), wanted()),
        std::back_inserter(change.commands));
    if (wanted() != Replicate::none && is_possible(cluster_.status())) {
        const bool further = clock_.now().monotonic >= next_further_;
        if (auto found = found_shards(shards, members, random_, old_queues.alone, further)) {
            if (further) defer_further_shards(members.size());
            change.commands.push_back(std::move(*found));
        }
    }
    // A cluster of an earlier version has no stored value, so it gets that of the configuration.
    if (config_.replicate && !committed_replicate(core_.topology()))
        change.commands.emplace_back(replicate_parameter(*config_.replicate));
    if (change.commands.empty() && !proposed_)
        change.commands = sharing_.next_move(shards, members, clock_.now().monotonic);
    if (change.commands.empty()) return;
    proposed_ = true;
    thread_.administer(std::move(change), [this](const AdminReply&) { proposed_ = false; });
}

/// Each change of policies may ask for another shard, and these shards stay, so this backs off.
void ShardFounding::defer_further_shards(std::size_t nodes) {
    const auto& shards = core_.topology().shards();
    const auto count = static_cast<std::size_t>(
        std::ranges::count_if(shards, [](const auto& one) { return is_further_shard(one.first); }));
    next_further_ = clock_.now().monotonic +
                    kFurtherInterval * (std::uint64_t{1} << std::min(count / nodes, kDoublingsMax));
}

void ShardFounding::retire_unused(
    const ClusterStatus& cluster, const std::vector<cluster::NodeId>& members) {
    ChangeDefinitions change{unused_.watch(core_.topology(), members, clock_.now().monotonic), {}};
    if (change.commands.empty() || proposed_ || !cluster.leads_all_members) return;
    for (const MetadataCommand& command : change.commands)
        log_.log(
            LogLevel::info,
            "cluster: shard {:016x} is removed, because it is empty and its founder has left",
            std::get<ChangeShard>(command).shard.value());
    proposed_ = true;
    thread_.administer(std::move(change), [this](const AdminReply&) { proposed_ = false; });
}

void ShardFounding::look() {
    const ClusterStatus cluster = cluster_.status();
    std::vector<cluster::NodeId> members = cluster.others;
    members.push_back(cluster_.node().id);
    std::ranges::sort(members);
    const bool all_run = std::ranges::all_of(cluster.nodes, &ClusterStatus::Node::running);
    sharing_.watch(core_.topology().shards(), members, all_run, clock_.now().monotonic);
    retire_unused(cluster, members);
    if (proposed_ || wanted() == Replicate::none) return;
    if (cluster.leads_all_members && is_possible(cluster)) on_leading(members);
}

bool ShardFounding::is_awaited() {
    if (!awaits_shards()) return false;
    look();
    const Milliseconds now = clock_.now().monotonic;
    if (!founding_deadline_) founding_deadline_ = now + kShardFoundingTimeout;
    return now < *founding_deadline_;
}

bool ShardFounding::awaits_shards() const {
    if (wanted() == Replicate::none || !core_.topology().shards().empty()) return false;
    const ClusterStatus cluster = cluster_.status();
    return std::max(cluster.nodes.size(), cluster.nodes_wanted) >= ShardPlace::kCopies;
}

void ShardFounding::warn() const {
    const auto committed = committed_replicate(core_.topology());
    if (!committed || !config_.replicate || committed == config_.replicate) return;
    log_.log(
        LogLevel::warning,
        "cluster: the file says cluster.replicate = {}, but the cluster's value {} applies. "
        "`leveret ctl set_global_parameter {} '\"{}\"'` changes it for all nodes",
        name_of(*config_.replicate),
        name_of(*committed),
        kReplicateParameter,
        name_of(*config_.replicate));
}

}  // namespace lvt::broker
