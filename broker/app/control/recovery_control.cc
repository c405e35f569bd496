#include "broker/app/control/recovery_control.h"

#include "broker/app/node/cluster_recovery.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/quorum_critical.h"
#include "cluster/node/peer.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr int kRecoveryRefused = 69;
constexpr int kRecoveryFailed = 70;
/// A node that has just started needs this time to hear from the members that are running.
constexpr Milliseconds kListeningTime{5000};

ControlAnswer not_a_member() {
    return ControlAnswer::refusal("this node is not a member of a cluster", kRecoveryRefused);
}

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

}  // namespace

bool RecoveryControl::operate(
    const std::string& verb, const boost::json::object& args, ControlHandler::Done& done) {
    if (verb != "recover_cluster") return false;
    if (!hooks_.members.ask || !hooks_.restart) {
        done(not_a_member());
        return true;
    }
    const auto decide = [this, report_only = args.contains("report_only"), done](
                            const std::vector<MemberSaid>& replies) {
        recover(replies, report_only, done);
    };
    timer_.await(
        kListeningTime,
        [this] { return clock_.now().monotonic >= started_ + kListeningTime; },
        [this, decide](bool) {
            hooks_.members.ask(InquiryKind::control, R"({"verb":"ping"})", std::nullopt, decide);
        });
    return true;
}

void RecoveryControl::recover(
    const std::vector<MemberSaid>& replies, bool report_only, const ControlHandler::Done& done) {
    const ClusterStatus cluster = hooks_.cluster_status().value_or(ClusterStatus{});
    if (cluster.removed || cluster.cluster_id.empty()) return done(not_a_member());
    std::size_t voters = 0;
    std::size_t answering = 0;
    boost::json::array lost;
    boost::json::array survivors;
    for (const ClusterStatus::Node& node : cluster.nodes) {
        const bool is_self = node.id == cluster.self_id;
        const bool answers = is_self || std::ranges::any_of(replies, [&](const MemberSaid& reply) {
                                 return reply.told && to_text(reply.id) == node.id;
                             });
        if (!is_self) (answers ? survivors : lost).push_back(json_text(node.name));
        voters += node.voter ? 1 : 0;
        answering += node.voter && answers ? 1 : 0;
    }
    if (voters == 0 || 2 * answering > voters)
        return done(ControlAnswer::refusal(
            fmt::format(
                "a majority of the cluster answers ({} of {} voting members), so there is nothing "
                "to recover. Remove a lost node with forget_cluster_node",
                answering,
                voters),
            kRecoveryRefused));
    // A leader has a majority, even if this node cannot reach all of it.
    if (std::ranges::find(survivors, json_text(cluster.leader)) != survivors.end())
        return done(ControlAnswer::refusal(
            fmt::format(
                "{} answers and leads the cluster. If it has just lost its majority, try again",
                cluster.leader),
            kRecoveryRefused));
    boost::json::object report = recovery_report(core_);
    report["old_cluster_id"] = cluster.cluster_id;
    report["lost_nodes"] = std::move(lost);
    report["other_survivors"] = std::move(survivors);
    if (report_only) return done({std::move(report), {}, 0});
    if (const Result<void> marked = mark_cluster_recovery(data_dir_); marked.has_error())
        return done(ControlAnswer::refusal(marked.error().message, kRecoveryFailed));
    log_.log(LogLevel::warning, "cluster: recover_cluster: {}", boost::json::serialize(report));
    done({std::move(report), {}, 0});
    hooks_.restart();
}

}  // namespace lvt::broker
