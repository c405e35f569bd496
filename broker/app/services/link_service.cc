// LinkService runs a node's shovels and federation links.
#include "broker/app/services/directory_origin.h"
#include "broker/app/services/features.h"
#include "broker/core/definitions/link_records.h"
#include "broker/links/link_kinds.h"
#include "broker/links/runtime/link_supervisor.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/views/link_rows.h"
#include "broker/member/peer_facts.h"
#include "broker/metrics/link_metrics.h"
#include "broker/service/service.h"
#include "cluster/node/peer.h"

#include <algorithm>

namespace lvt::broker {

namespace {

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

class LinkService final : public Service {
public:
    explicit LinkService(NodeContext& node)
        : node_(node),
          inspects_copy_(
              node.options.isolated && !node.member && may_be_copy(node.config.data_dir)) {}

    void attach() override {
        const Config& config = node_.config;
        LinkSupervisor::Parts parts{
            *node_.core, *node_.thread, node_.clock, node_.log, config.node_name};
        // Operators lower the watermark at run time to block publishers, which is no limit for links.
        parts.watermark = [this, &config] {
            return std::max(config.memory_limit_bytes, node_.watch->memory_limit_bytes());
        };
        identity_ = broker_identity(config);
        parts.inspects_backup = inspects_copy_;
        parts.plan = [this, &core = *node_.core, &config, watermark = parts.watermark] {
            return plan_links(
                {core.topology(),
                 advertised_cluster_name(core.topology(), config),
                 core.features(),
                 core.loopback_users(),
                 watermark(),
                 identity_});
        };
        parts.is_serving = [this] { return node_.clients.is_accepting(); };
        parts.serve = [this](OwnedFd socket, bool trusted) {
            node_.clients.serve_amqp(std::move(socket), trusted);
        };
        parts.on_fatal = node_.fail;
        std::error_code error;
        parts.spill_directory =
            config.data_dir.empty() ? std::filesystem::temp_directory_path(error) : config.data_dir;
        parts.spill_allowance_bytes = node_.watch->spill_allowance_bytes();
        if (config.storage.volume_bytes > 0 && !config.data_dir.empty()) {
            parts.stated_volume = [&config] {
                const Result<Volume> volume = data_volume_of(config);
                return volume.has_value() ? *volume : Volume();
            };
        }
        parts.disk_alarm_bytes = [this] { return node_.watch->disk_alarm_bytes(); };
        if (node_.member) join(*node_.member, parts);
        links_ = std::make_unique<LinkSupervisor>(std::move(parts));
        node_.parts.add(*links_);
        node_.metrics.emplace_back(std::bind_front(&LinkService::add_metrics, this));
        node_.watch->set_link_bytes([this] { return links_->memory_bytes(); });
        node_.watch->set_spilled_bytes([this] { return links_->spilled_bytes(); });
    }

    void suspend() override { links_->stop(); }
    void on_change() override {
        links_->check();
        if (!needs_mark_ || !has_link_records(node_.core->topology())) return;
        needs_mark_ = false;
        mark_as_original(node_.config.data_dir);
    }
    bool is_winding_down() const override { return !links_->is_idle(); }

private:
    void join(ClusterMember& member, LinkSupervisor::Parts& parts) {
        parts.members = [this, &server = member.server()] {
            return link_members(server.status(), server.node().id, node_.clients.is_accepting());
        };
        parts.ask_others = [members = member.members()](const auto& done) {
            members.ask(InquiryKind::links, {}, std::nullopt, [done](std::vector<MemberSaid> all) {
                std::vector<std::string> replies;
                for (MemberSaid& one : all)
                    if (one.told) replies.push_back(std::move(one.told->text));
                done(std::move(replies));
            });
        };
        member.serve(InquiryKind::links, [this](const std::string&, const auto& reply) {
            node_.thread->loop().post(
                [this, reply] { reply(0, encode_link_statuses(links_->local())); });
        });
    }

    void add_metrics(Exposition& out, bool per_link) const {
        std::vector<ScrapedLink> scraped;
        for (LinkStatus& link : links_->local())
            scraped.push_back(
                {is_shovel(link),
                 std::string(link.state == LinkState::blocked ? "blocked" : link_state_name(link)),
                 link.id.vhost,
                 is_shovel(link) ? link.id.name : link.details["id"],
                 link.forwarded,
                 link.pending});
        add_link_metrics(out, scraped, per_link);
    }

    NodeContext& node_;
    const bool inspects_copy_;
    bool needs_mark_ = !inspects_copy_ && !node_.member;
    BrokerIdentity identity_;
    std::unique_ptr<LinkSupervisor> links_;
};

}  // namespace

std::unique_ptr<Service> make_link_service(NodeContext& node) {
    return std::make_unique<LinkService>(node);
}

}  // namespace lvt::broker
