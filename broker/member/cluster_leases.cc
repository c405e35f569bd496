// ClusterServer's part in the leases (cluster/node/leases.h): it passes this node's requests and
// proposals to the leader of the metadata group, and grants leases while it is that leader.

#include "broker/member/cluster_node.h"

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kLostReportIntervalMs = 1000;

}  // namespace

void ClusterServer::Node::ask_for_lease(const cluster::LeaseRequest& request) {
    own_request_ = request;
    asked_in_ = {};
    serve();
}

void ClusterServer::Node::set_echo(cluster::LeaderTime echo) {
    echo_ = echo;
    serve();
}

void ClusterServer::Node::send_lease_message(cluster::NodeId to, cluster::LeaseMessage message) {
    if (to == formation_->self().id) return on_lease_message(std::move(message));
    send(to, cluster::FrameType::lease, cluster::encode_lease_message(message));
}

cluster::Leases* ClusterServer::Node::leases() {
    if (!membership_ || !membership_->leads()) {
        lease_requests_.clear();
        return nullptr;
    }
    if (!leases_ || leases_->term() != membership_->term())
        leases_.emplace(membership_->term(), now_ms(), membership_->log_for_leases().members);
    return &*leases_;
}

void ClusterServer::Node::on_lease_message(cluster::LeaseMessage message) {
    if (const auto* const request = std::get_if<cluster::LeaseRequest>(&message)) {
        lease_requests_[request->node] = *request;
    } else if (const auto* const grant = std::get_if<cluster::LeaseGrant>(&message)) {
        if (grant->starts == formation_->self().starts) grants_.add(*grant);
    } else if (const auto* const settled = std::get_if<cluster::Settled>(&message)) {
        hooks_.on_settled(*settled);
    } else if (
        auto& leased = std::get<cluster::LeasedProposal>(message);
        leases() != nullptr && leases()->admits(now_ms(), leased.echo)) {
        membership_->submit(now_ms(), {std::move(leased.proposal)});
    }
}

void ClusterServer::Node::serve_leases() {
    const cluster::NodeId leader = membership_->leader();
    if (own_request_ && leader.value() != 0 &&
        std::exchange(asked_in_, membership_->term()) != membership_->term())
        send_lease_message(leader, *own_request_);
    if (cluster::Leases* const granted = leases()) {
        const cluster::Leases::Log log = membership_->log_for_leases();
        std::vector<cluster::NodeId> told;
        for (const auto& [node, request] : lease_requests_) {
            const auto grant = granted->grant(now_ms(), request, log);
            if (!grant) continue;
            send_lease_message(node, *grant);
            told.push_back(node);
        }
        for (const cluster::NodeId node : told) lease_requests_.erase(node);
        if (granted->take_settled(now_ms(), log.committed)) told = log.members;
        for (const cluster::NodeId node : told) send_lease_message(node, granted->settled());
    }
    if (const auto grant = grants_.take(membership_->applied().value())) hooks_.on_lease(*grant);
}

bool ClusterServer::Node::serve_proposals() {
    // A leader refuses the echo of another term, and the proposal would then wait for its repeat.
    const bool has_echo = echo_.term == membership_->term();
    const cluster::NodeId leader = has_echo ? membership_->leader() : cluster::NodeId();
    std::vector<Bytes> due = proposals_->due(now_ms(), leader, membership_->term());
    if (due.empty()) return false;
    if (const cluster::Leases* const own = leases()) {
        if (own->admits(now_ms(), echo_)) membership_->submit(now_ms(), std::move(due));
        return true;
    }
    for (Bytes& one : due)
        send_lease_message(leader, cluster::LeasedProposal{echo_, std::move(one)});
    return false;
}

void ClusterServer::Node::report_lost_members() {
    const std::uint64_t now = now_ms();
    const cluster::Leases* const granted = membership_->leads_all_members() ? leases() : nullptr;
    std::vector<cluster::NodeId> lost;
    for (const cluster::NodeId id : membership_->members()) {
        if (granted != nullptr && granted->is_lost(now, id, formation_->peers().has_ended(id)))
            lost.push_back(id);
    }
    if (lost == reported_lost_ && now < next_lost_report_ms_) return;
    reported_lost_ = std::move(lost);
    next_lost_report_ms_ = now + kLostReportIntervalMs;
    // A node without a lease cannot propose anything, so another leader must expel it.
    if (std::ranges::contains(reported_lost_, formation_->self().id))
        return loop_.post([this] { resign(); });
    std::vector<ClusterNode> processes;
    for (const cluster::NodeId id : reported_lost_)
        if (const auto peer = formation_->peers().peer(id)) processes.push_back({id, peer->starts});
    if (!processes.empty()) hooks_.on_members_lost(std::move(processes));
}

}  // namespace lvt::broker
