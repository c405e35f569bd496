// ManagementServer runs the HTTP API on a thread of its own, between its listeners and the core.
#include "broker/app/services/features.h"
#include "broker/auth/public_password.h"
#include "broker/config/host/machine.h"
#include "broker/config/load/load_config.h"
#include "broker/management/api/counted_json.h"
#include "broker/management/api/oauth_login.h"
#include "broker/management/api/slice_queue.h"
#include "broker/member/cluster_listing.h"
#include "broker/member/stop_check.h"
#include "broker/service/http_service.h"

#include <algorithm>

namespace lvt::broker {

namespace {

ApiOptions api_options(const Config& config, const PasswordRule& passwords) {
    ApiOptions options;
    OAuthLogin oauth = oauth_login_of(config.logins);
    options.oauth_login = std::move(oauth.json);
    options.oauth_sources = std::move(oauth.sources);
    options.node_name = config.node_name;
    options.cluster_name = config.server.cluster_name;
    options.product = config.server.product;
    options.version = config.server.version;
    options.data_dir = config.data_dir.string();
    options.passwords = passwords;
    options.keeps_default_user = config.keeps_default_user;
    options.no_passwords = config.management.no_passwords;
    options.admits_remote_guest = takes_internal_passwords(config) &&
                                  !std::ranges::contains(config.loopback_users, kPublicUser);
    options.operator_policies_fixed = config.management.operator_policies_fixed;
    options.path_prefix = config.management.path_prefix;
    options.cors_origins = config.management.cors_origins;
    options.cors_max_age_s = config.management.cors_max_age_s;
    options.replicas_fixed = config.management.replicas_fixed;
    options.headers = config.management.headers;
    options.cluster_tags = config.cluster_tags;
    options.node_tags = config.node_tags;
    options.effective_config = format_settings(config, false);
    options.max_message_size = config.max_message_size;
    options.target_cluster_size = config.target_cluster_size;
    options.connections_max = config.rules.limits.connections;
    options.get_messages_max = config.management.get_messages_max;
    options.get_bytes_max = config.management.get_bytes_max;
    return options;
}

class ManagementServer final : public HttpService {
public:
    ManagementServer(NodeContext& node, const ManagementConfig& config)
        : HttpService(
              node, node.message_clock,
              {"management", config, {"http", "http"}, {"https", "https"}}),
          node_(node) {}

    void attach() override {
        make_api(node_);
        http::ServerOptions options;
        options.body_bytes_max = node_.config.management.body_bytes_max;
        options.body_limit_key = "management.http.max_body_size";
        // Unauthenticated clients together leave half of the memory to the others.
        options.unasked_body_bytes_max = std::min<std::uint64_t>(
            options.unasked_body_bytes_max,
            node_.http_memory->limit_bytes() / 2 / options.connections_max);
        add_server(options, *api_);
        node_.api = api_.get();
        // Other clients cannot use up the connections or the memory of the control socket.
        static const auto kMachineMemory = std::make_shared<http::MemoryBudget>(
            definitions_memory_max(memory_available_bytes()), "a share of the machine's memory");
        http::ServerOptions own;
        own.memory = kMachineMemory;
        node_.serve_http_owner = [this, &server = add_server(own, *api_)](
                                     OwnedFd socket, std::string_view name) {
            loop().post([&server,
                         socket = std::move(socket),
                         peer = http::Peer{std::string(name), true, true}]() mutable {
                server.adopt(std::move(socket), std::move(peer));
            });
        };
        if (!node_.member) return;
        node_.member->serve(
            InquiryKind::http, std::bind_front(&ManagementServer::on_inquiry, this));
    }

    void start() override {
        const bool has_socket = !node_.options.socket_directory().empty();
        if (!all().empty() || has_socket || node_.member) start_thread("http");
    }

private:
    void make_api(NodeContext& node) {
        const Config& config = node.config;
        CoreThread& thread = *node.thread;
        const std::size_t lane =
            thread.add_inner_lane([this](EffectBatch& batch) { caller_->on_effects(batch); });
        caller_ = std::make_unique<AmqpCaller>(
            [&thread, lane](CommandBatch batch) { thread.submit_inner(lane, std::move(batch)); });
        slices_ = std::make_unique<SliceQueue>(
            [&thread](std::function<void()> slice) { thread.loop().post(std::move(slice)); });
        stop_check_ = std::make_unique<StopCheck>(
            *node.core, thread.loop(), node.members(), config.replicate);
        api_ = std::make_unique<ManagementApi>(
            Api{api_options(config, node.passwords),
                *node.core,
                node.message_clock,
                node.log,
                random_,
                node.pids,
                *caller_,
                thread.authenticator(),
                [this](std::function<void()> slice) { slices_->add(std::move(slice)); },
                std::bind_front(&CoreThread::administer, &thread),
                [&node]() -> NodeFacts { return node.facts(); },
                [&node] {
                    return cluster_members(
                        node.cluster_status(), node.config.node_name, node.facts());
                },
                node.members(),
                std::bind_front(&StopCheck::run, stop_check_.get()),
                node.parts},
            node.routes);
    }

    /// Handles a request about this node that a user has made at another member.
    void on_inquiry(const std::string& question, const ClusterMember::Reply& reply) {
        std::optional<MemberRequest> request = decode_member_request(question);
        if (!request) return reply(400, "the request is malformed");
        api_->answer_member(std::move(*request), [this, reply](http::MakeResponse make) {
            loop().post([reply, make = std::move(make)] {
                http::Response response = make();
                reply(response.status, std::move(response.body));
            });
        });
    }

    NodeContext& node_;
    std::unique_ptr<StopCheck> stop_check_;
    SystemRandom random_;
    std::unique_ptr<AmqpCaller> caller_;
    std::unique_ptr<SliceQueue> slices_;
    std::unique_ptr<ManagementApi> api_;
};

}  // namespace

std::unique_ptr<Service> make_management_server(NodeContext& node) {
    return std::make_unique<ManagementServer>(node, node.config.management);
}

}  // namespace lvt::broker
