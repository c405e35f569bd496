// The routes behind `leveret ctl recover_cluster`.
#include "broker/app/routes/node_operations.h"
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/node/backup_staging.h"
#include "broker/node/cluster_recovery.h"
#include "cluster/node/peer.h"
#include "protocol/base/parse_number.h"
#include "storage/named_thread.h"
#include "storage/owned_entries.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <thread>

namespace lvt::broker {
namespace {

constexpr const char* kNotAMember = "this node is not a member of a cluster";
/// A node that has just started needs this time to hear from the members that are running.
constexpr Milliseconds kListeningTime{5000};

/// Groups the durable queues by how much of their data this node has.
boost::json::object recovery_report(const Core& core) {
    const Topology& topology = core.topology();
    const std::vector<ShardStatus> replicas = core.shard_status();
    std::uint64_t replicated = 0;
    std::uint64_t local = 0;
    boost::json::array incomplete;
    boost::json::array missing;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (!queue.persistent) return;
        const ShardPlace::Member* const self =
            queue.replicated ? queue.shard->find(topology.node()) : nullptr;
        const auto replica = std::ranges::find(replicas, queue.home, &ShardStatus::shard);
        if (queue.here && !queue.replicated)
            local += queue.delays_for == nullptr ? 1 : 0;
        else if (self == nullptr)
            missing.push_back(describe_queue(queue));
        else if (replica == replicas.end() || replica->is_behind || !self->votes)
            incomplete.push_back(describe_queue(queue));
        else
            replicated += queue.delays_for == nullptr ? 1 : 0;
    });
    return {
        {"replicated_queues", replicated},
        {"local_queues", local},
        {"incomplete_queues", std::move(incomplete)},
        {"missing_queues", std::move(missing)}};
}

void decide_recovery(const std::vector<MemberSaid>& replies, const CallPtr& call) {
    const NodeContext& node = node_of(call);
    const ClusterStatus cluster = node_of(call).cluster_status().value_or(ClusterStatus{});
    if (cluster.removed || cluster.cluster_id.empty()) return call->unavailable(kNotAMember);
    std::size_t voters = 0;
    std::size_t answering = 0;
    boost::json::array lost;
    boost::json::array survivors;
    for (const ClusterStatus::Node& member : cluster.nodes) {
        const bool is_self = member.id == cluster.self_id;
        const bool answers = is_self || std::ranges::any_of(replies, [&](const MemberSaid& reply) {
                                 return reply.told && to_text(reply.id) == member.id;
                             });
        if (!is_self) (answers ? survivors : lost).push_back(json_text(member.name));
        voters += member.voter ? 1 : 0;
        answering += member.voter && answers ? 1 : 0;
    }
    if (voters == 0 || 2 * answering > voters)
        return call->unavailable(
            fmt::format(
                "a majority of the cluster answers ({} of {} voting members), so there is nothing "
                "to recover. Remove a lost node with forget_cluster_node",
                answering,
                voters));
    // A leader has a majority, even if this node cannot reach all of it.
    if (std::ranges::find(survivors, json_text(cluster.leader)) != survivors.end())
        return call->unavailable(
            fmt::format(
                "{} answers and leads the cluster. If it has just lost its majority, try again",
                cluster.leader));
    boost::json::object report = recovery_report(call->api.core);
    report["old_cluster_id"] = cluster.cluster_id;
    report["lost_nodes"] = std::move(lost);
    report["other_survivors"] = std::move(survivors);
    if (is_true_field(call->body, "report_only")) return call->value(std::move(report));
    if (const Result<void> marked =
            mark_cluster_recovery(node.config.data_dir, RecoverFrom::own_data);
        marked.has_error())
        return call->internal_error(marked.error().message);
    node.log.log(LogLevel::warning, "cluster: recover_cluster: {}", boost::json::serialize(report));
    call->value(std::move(report));
    node.options.on_restart_requested();
}

void recover_cluster(const CallPtr& call) {
    if (!call->api.members.ask) return call->unavailable(kNotAMember);
    NodeOperations& operations = operations_of(call);
    const Milliseconds end = operations.started.monotonic + kListeningTime;
    operations.timer.await(
        kListeningTime,
        [&clock = operations.node.clock, end] { return clock.now().monotonic >= end; },
        [call](bool) {
            call->ask_for_rows("/api/version", [call](const std::vector<MemberSaid>& replies) {
                decide_recovery(replies, call);
            });
        });
}

/// The wills and sessions of MQTT are no messages, and devices store them again when they connect.
bool has_had_messages(const QueueEntry& queue) {
    const QueueRecord* const record = queue.record();
    return queue.name != ByteView(kSessionTable) &&
           ((record != nullptr && record->next_seq() > 1) ||
            (queue.here != nullptr && queue.here->order.next_seq() > 1));
}

/// Returns why a backup must not replace this node's data, or an empty string.
std::string why_not_blank(const CallPtr& call) {
    const std::optional<ClusterStatus> cluster = node_of(call).cluster_status();
    if (!cluster)
        return "this broker is not configured for a cluster. Stop it, and replace its data "
               "directory with the backup";
    if (cluster->removed) return "this node was removed from its cluster. Reset it first";
    const QueueEntry* used = nullptr;
    call->topology().for_each_entry([&](const QueueEntry& queue) {
        if (has_had_messages(queue)) used = &queue;
    });
    if (used == nullptr) return "";
    return fmt::format(
        "this node has queues that have got messages, such as {}. Delete them first, or restore "
        "the backup on a blank node",
        string_field(describe_queue(*used), "readable_name"));
}

/// Another member restores a backup. Without the ID of the new cluster, this node only says whether
/// it may give up its data. With the ID, the restore is decided, and it does so.
void yield_to_restore(const CallPtr& call) {
    const auto id = parse_number<std::uint64_t>(string_field(call->body, "cluster"), 16);
    if (!id) {
        const std::string refusal = why_not_blank(call);
        return refusal.empty() ? call->done(204) : call->unavailable(refusal);
    }
    const NodeContext& node = node_of(call);
    const Result<void> marked = mark_cluster_recovery(
        node.config.data_dir, RecoverFrom::other_node, cluster::ClusterId{*id});
    if (marked.has_error()) return call->internal_error(marked.error().message);
    node.log.log(
        LogLevel::warning, "cluster: another node restores a backup, so this one starts blank");
    call->done(204);
    node.options.on_rejoin_requested();
}

void ask_to_yield(const CallPtr& call, boost::json::object body, Members::Done done) {
    call->api.members.ask(
        InquiryKind::http,
        owner_question(Verb::post, "/api/ctl/cluster/yield", std::move(body)),
        std::nullopt,
        std::move(done));
}

/// Returns why the restore cannot go on with these answers of the other members, or an empty string.
std::string why_not_all_blank(const CallPtr& call, const std::vector<MemberSaid>& replies) {
    for (const MemberSaid& reply : replies) {
        if (!reply.told)
            return fmt::format(
                "{} belongs to this node's cluster, and does not answer. Start it, or reset this "
                "node",
                reply.node);
        if (reply.told->code != 204)
            return fmt::format("{} cannot give up its data: {}", reply.node, reply.told->text);
    }
    return why_not_blank(call);
}

/// Makes the next start adopt the staged backup, and the other members wait for that.
void commit_restore(
    const CallPtr& call, const std::filesystem::path& backup,
    const std::vector<MemberSaid>& replies) {
    const NodeContext& node = node_of(call);
    // Messages may have arrived while the backup was copied.
    if (const std::string refusal = why_not_all_blank(call, replies); !refusal.empty()) {
        discard_staged_backup(node.config.data_dir);
        return call->unavailable(refusal);
    }
    boost::json::object report{{"backup", json_text(backup.string())}};
    if (storage::OwnedEntries(backup).has(kBackupGapsFile)) report["has_gaps"] = true;
    if (!replies.empty()) report["old_cluster_id"] = node.cluster_status()->cluster_id;
    if (is_true_field(call->body, "report_only")) return call->value(std::move(report));
    const cluster::ClusterId id{call->api.random.next() | 1U};
    const Result<void> marked =
        mark_cluster_recovery(node.config.data_dir, RecoverFrom::backup, id);
    if (marked.has_error()) return call->internal_error(marked.error().message);
    node.log.log(LogLevel::warning, "cluster: recover_cluster restores {}", backup.string());
    const auto finish = [call, report](const std::vector<MemberSaid>& answers) mutable {
        boost::json::array& unconfirmed = report["unconfirmed_nodes"].emplace_array();
        for (const MemberSaid& one : answers)
            if (!one.told || one.told->code != 204) unconfirmed.push_back(json_text(one.node));
        call->value(std::move(report));
        node_of(call).options.on_restart_requested();
    };
    ask_to_yield(call, {{"cluster", to_text(id)}}, finish);
}

void restore_cluster(const CallPtr& call) {
    NodeOperations& state = operations_of(call);
    const std::filesystem::path backup(string_field(call->body, "backup"));
    const bool report_only = is_true_field(call->body, "report_only");
    std::string refusal = why_not_blank(call);
    if (!backup.is_absolute()) refusal = "the backup needs an absolute path";
    if (state.staging.joinable()) refusal = "another backup is being restored";
    if (!refusal.empty()) return call->unavailable(refusal);
    state.staging = named_thread("restore", [&state, backup, report_only, call] {
        const Result<void> staged =
            stage_backup({backup, state.node.config.data_dir}, state.is_stopping, state.node.log);
        if (report_only || state.is_stopping) discard_staged_backup(state.node.config.data_dir);
        if (state.is_stopping) return;
        state.node.thread->loop().post([&state, backup, call, staged] {
            if (staged.has_error()) {
                state.staging.join();
                return call->internal_error(
                    fmt::format("cannot restore {}: {}", backup.string(), staged.error().message));
            }
            ask_to_yield(call, {}, [&state, backup, call](const std::vector<MemberSaid>& replies) {
                state.staging.join();
                commit_restore(call, backup, replies);
            });
        });
    });
}

constexpr Endpoint kRecoveryRoutes[] = {
    {Verb::post, "/ctl/cluster/recover", Access::socket, in_own_process<recover_cluster>},
    {Verb::post, "/ctl/cluster/restore", Access::socket, in_own_process<restore_cluster>},
    {Verb::post, "/ctl/cluster/yield", Access::members, in_own_process<yield_to_restore>},
};

}  // namespace

std::span<const Endpoint> recovery_routes() { return kRecoveryRoutes; }

}  // namespace lvt::broker
