// Connects the supervisor of shovels and federation links to the rest of the application.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/peer_facts.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/views/members.h"
#include "broker/transfer/link_kinds.h"
#include "broker/transfer/links/link_supervisor.h"
#include "cluster/node/peer.h"
#include "storage/posix_fs.h"
#include "storage/store_copy.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// All links together hold at most this share of the memory watermark.
constexpr std::uint64_t kLinkMemoryDivisor = 16;

LinkMembers link_members(const ClusterStatus& status, cluster::NodeId self, bool serving) {
    LinkMembers out;
    out.members.push_back({self, status.self, serving});
    std::size_t linked_voters = 0;
    bool reaches_leader = out.leads = !status.leader.empty() && status.leader == status.self;
    for (const PeerFacts& peer : peer_facts(status)) {
        const auto node =
            std::ranges::find(status.nodes, to_text(peer.id), &ClusterStatus::Node::id);
        if (node == status.nodes.end()) continue;
        const bool linked = std::ranges::count(status.links, peer.id) > 0;
        linked_voters += linked && peer.voter ? 1 : 0;
        reaches_leader |= linked && node->name == status.leader;
        // A new leader may lack the facts of a member that is working well.
        const bool accepts = !peer.facts || peer.facts->accepts_clients;
        out.members.push_back({peer.id, node->name, linked && accepts});
    }
    const auto voters = std::ranges::count(status.nodes, true, &ClusterStatus::Node::voter);
    out.reaches_voters = 2 * (linked_voters + 1) > static_cast<std::size_t>(voters);
    out.has_majority = out.leads ? out.reaches_voters : reaches_leader;
    return out;
}

bool is_backup(const std::filesystem::path& data_dir) {
    if (data_dir.empty()) return false;
    storage::PosixFs fs;
    const auto copied = storage::StoreCopy::copied_up_to(fs, data_dir);
    return copied.has_value() && copied->has_value();
}

}  // namespace

void Application::make_link_supervisor() {
    const Config& config = options_.config;
    LinkSupervisor::Parts parts{*core_, *core_thread_, clock_, log_, config.node_name};
    parts.held_bytes_max = config.memory_limit_bytes / kLinkMemoryDivisor;
    parts.inspects_backup = options_.isolated && !cluster_ && is_backup(config.data_dir);
    parts.plan = [this, &config] {
        return plan_links(
            {core_->topology(),
             advertised_cluster_name(core_->topology(), config),
             config.features.shovels_predeclared});
    };
    parts.is_serving = [this] { return accepting_; };
    parts.serve = [this](OwnedFd socket, bool trusted) {
        watch_->wake();
        // The port makes the connection's name unique.
        const SocketEnd link{"127.0.0.1", ++last_link_port_, true};
        const SocketEnd here{"127.0.0.1", 0, true};
        hand_over({std::move(socket), link, here, nullptr, nullptr, nullptr, trusted});
    };
    parts.on_fatal = [this](Error error) { fail(std::move(error)); };
    if (cluster_) {
        parts.members = [this] {
            return link_members(cluster_->status(), cluster_->node().id, accepting_);
        };
        parts.ask_others = [this](const std::function<void(std::vector<std::string>)>& done) {
            members().ask(
                InquiryKind::links, {}, std::nullopt, [done](std::vector<MemberSaid> all) {
                    std::vector<std::string> replies;
                    for (MemberSaid& one : all)
                        if (one.told) replies.push_back(std::move(one.told->text));
                    done(std::move(replies));
                });
        };
    }
    links_ = std::make_unique<LinkSupervisor>(std::move(parts));
    core_thread_->set_on_topology_change([this] { links_->check(); });
}

}  // namespace lvt::broker
