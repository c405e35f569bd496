#include "broker/member/shard_founding.h"

#include "broker/core/definitions/new_features.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/management/api/node_facts.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// The first clients wait at most this long for shards to be created.
constexpr Milliseconds kShardFoundingTimeout{5000};
/// This is the initial interval between further shards. It doubles with each such shard per node.
constexpr Milliseconds kFurtherInterval{1000};
constexpr std::size_t kDoublingsMax = 20;
/// A node that the configuration expects may run an earlier version. It has this long to join.
constexpr Milliseconds kFeatureLevelTimeout{30'000};

/// Returns the highest feature level that every member runs with. A member whose facts have not
/// arrived counts as `unreported`.
FeatureLevel common_level(const ClusterStatus& cluster, FeatureLevel unreported) {
    auto level = static_cast<std::uint64_t>(kFeatureLevel);
    for (const ClusterStatus::Node& node : cluster.nodes) {
        if (node.id == cluster.self_id) continue;
        const auto facts = decode_node_facts(node.facts);
        if (facts && !node.running) return FeatureLevel::v0_2;
        level =
            std::min(level, facts ? facts->feature_level : static_cast<std::uint64_t>(unreported));
    }
    return static_cast<FeatureLevel>(level);
}

bool has_deduplicating_queue(const Topology& topology) {
    bool found = false;
    topology.for_each_entry([&](const QueueEntry& queue) { found |= queue.settings.deduplicates; });
    return found;
}

bool all_members_report(const ClusterStatus& cluster, bool ToldFacts::*knows) {
    return std::ranges::all_of(cluster.nodes, [&](const ClusterStatus::Node& node) {
        if (node.id == cluster.self_id) return true;
        const auto facts = decode_node_facts(node.facts);
        return facts && (*facts).*knows;
    });
}

}  // namespace

Replicate ShardFounding::wanted() const {
    return replicate_in_force(core_.topology(), config_.replicate);
}

bool ShardFounding::is_possible(const ClusterStatus& cluster) const {
    const std::size_t nodes = cluster.nodes.size();
    // Two of three nodes can form a cluster. The third one gets its replicas when it joins.
    if (nodes < 2 || std::max(nodes, cluster.nodes_wanted) < ShardPlace::kCopies) return false;
    return all_members_report(cluster, &ToldFacts::knows_shards);
}

void ShardFounding::note_versions() {
    all_know_policy_ = all_members_report(cluster_.status(), &ToldFacts::replicates_by_policy);
    core_.note_policy_known(all_know_policy_);
}

void ShardFounding::raise_feature_level(const ClusterStatus& cluster) {
    if (level_proposed_ || core_.topology().supports(kFeatureLevel)) return;
    if (!cluster.leads_all_members || !core_.topology().applied().seeded) return;
    FeatureLevel level = common_level(cluster, FeatureLevel::v0_2);
    if (core_.topology().supports(level)) return;
    const Milliseconds now = clock_.now().monotonic;
    if (!level_deadline_) level_deadline_ = now + kFeatureLevelTimeout;
    if (cluster.nodes.size() < cluster.nodes_wanted && now < *level_deadline_) {
        // A recovered cluster must deduplicate for its first clients, who repeat their publishes.
        level = std::min(level, FeatureLevel::v0_4);
        if (core_.topology().supports(level) || !has_deduplicating_queue(core_.topology())) return;
    }
    level_proposed_ = true;
    log_.log(
        LogLevel::info,
        "cluster: all members run {}, so its features are enabled; nodes of earlier "
        "versions are refused from now on",
        level == kFeatureLevel ? "this version" : "at least the previous version");
    thread_.administer(
        ChangeDefinitions{{RaiseFeatureLevel{level}}, {}},
        [this](const AdminReply&) { level_proposed_ = false; });
}

void ShardFounding::on_leading(const std::vector<cluster::NodeId>& members) {
    if (!core_.topology().applied().seeded) return;
    raise_feature_level(cluster_.status());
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
        const bool further = all_know_policy_ && clock_.now().monotonic >= next_further_;
        if (auto found = found_shards(shards, members, random_, old_queues.alone, further)) {
            if (further) defer_further_shards(members.size());
            change.commands.push_back(std::move(*found));
        }
    }
    // A cluster of an earlier version has no stored value, so it gets that of the configuration.
    if (config_.replicate && !committed_replicate(core_.topology()) &&
        (all_know_policy_ || config_.replicate != Replicate::policy))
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
    note_versions();
    const ClusterStatus cluster = cluster_.status();
    std::vector<cluster::NodeId> members = cluster.others;
    members.push_back(cluster_.node().id);
    core_.note_voters(cluster.voters);
    std::ranges::sort(members);
    const bool all_run = std::ranges::all_of(cluster.nodes, &ClusterStatus::Node::running);
    sharing_.watch(core_.topology().shards(), members, all_run, clock_.now().monotonic);
    raise_feature_level(cluster);
    retire_unused(cluster, members);
    if (proposed_ || wanted() == Replicate::none) return;
    if (cluster.leads_all_members && is_possible(cluster)) on_leading(members);
}

bool ShardFounding::is_awaited() {
    if (!awaits_versions() && !awaits_shards() && !awaits_feature_level()) return false;
    look();
    const Milliseconds now = clock_.now().monotonic;
    if (!founding_deadline_) founding_deadline_ = now + kShardFoundingTimeout;
    return now < *founding_deadline_;
}

bool ShardFounding::awaits_support(const std::vector<MetadataCommand>& commands) {
    const auto is_supported = [this](const MetadataCommand& command) {
        return missing_support(core_.topology(), command).empty();
    };
    if (cluster_.node().starts != 1 || std::ranges::all_of(commands, is_supported)) return false;
    const Milliseconds now = clock_.now().monotonic;
    if (!support_awaited_until_)
        support_awaited_until_ = now + kFeatureLevelTimeout + kShardFoundingTimeout;
    return now < *support_awaited_until_;
}

bool ShardFounding::awaits_shards() const {
    if (wanted() == Replicate::none || !core_.topology().shards().empty()) return false;
    const ClusterStatus cluster = cluster_.status();
    return std::max(cluster.nodes.size(), cluster.nodes_wanted) >= ShardPlace::kCopies;
}

/// The first clients of a complete new cluster get the features of its version.
bool ShardFounding::awaits_feature_level() const {
    if (cluster_.node().starts != 1 || core_.topology().supports(kFeatureLevel)) return false;
    const ClusterStatus cluster = cluster_.status();
    return cluster.nodes.size() >= cluster.nodes_wanted &&
           !core_.topology().supports(common_level(cluster, kFeatureLevel));
}

/// The definitions that a blank node imports may contain what nodes of earlier versions reject.
bool ShardFounding::awaits_versions() const {
    return !config_.load_definitions.empty() && cluster_.node().starts == 1 && !all_know_policy_;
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
