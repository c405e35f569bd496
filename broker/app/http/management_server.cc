#include "broker/app/http/management_server.h"

#include "broker/app/cluster/cluster_listing.h"
#include "broker/app/cluster/skew_watch.h"
#include "broker/app/cluster/stop_check.h"
#include "broker/config/budgets.h"
#include "broker/config/host/machine.h"
#include "broker/config/load/load_config.h"
#include "broker/core/api/feature_level.h"
#include "broker/http/server.h"
#include "broker/management/api/management_api.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/api/slice_queue.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/management/views/recent_log.h"
#include "broker/net/io/socket_address.h"

#include <unistd.h>

#include <algorithm>

namespace lvt::broker {

namespace {

/// "[::1]:5672" taken apart.
ListeningAt listening_at(const std::string& name, const char* protocol) {
    const HostAndPort parts(name);
    return {protocol, std::string(parts.host), static_cast<std::uint16_t>(parts.port)};
}

ApiOptions api_options(const Config& config) {
    ApiOptions options;
    options.node_name = config.node_name;
    options.cluster_name = config.server.cluster_name;
    options.product = config.server.product;
    options.version = config.server.version;
    options.data_dir = config.data_dir.string();
    options.loopback_users = {config.loopback_users.begin(), config.loopback_users.end()};
    // Its pattern was looked at when the application was built.
    options.passwords = PasswordRule::make(config.password_demand).value();
    options.no_passwords = config.management.no_passwords;
    options.operator_policies_fixed = config.management.operator_policies_fixed;
    options.path_prefix = config.management.path_prefix;
    options.cors_origins = config.management.cors_origins;
    options.cors_max_age_s = config.management.cors_max_age_s;
    options.replicas_fixed = config.management.replicas_fixed;
    options.headers = config.management.headers;
    options.cluster_tags = config.cluster_tags;
    options.node_tags = config.node_tags;
    options.effective_config = format_settings(config, false);
    options.target_cluster_size = config.target_cluster_size;
    options.connections_max = config.rules.limits.connections;
    return options;
}

SkewWatch::Readings clocks_of_peers(const std::optional<ClusterStatus>& cluster) {
    SkewWatch::Readings readings;
    if (!cluster) return readings;
    for (const ClusterStatus::Node& node : cluster->nodes) {
        if (node.id == cluster->self_id || !node.running) continue;
        const std::optional<ToldFacts> facts = decode_node_facts(node.facts);
        if (facts && facts->clock_ms != 0)
            readings[node.name] = Milliseconds(static_cast<std::int64_t>(facts->clock_ms));
    }
    return readings;
}

/// Returns why the cluster keeps this node from serving its clients, or an empty string.
std::string cluster_obstacle(const ClusterStatus& cluster, const Topology& topology) {
    if (cluster.removed) return "this node was removed from its cluster";
    if (cluster.cluster_id.empty()) return "this node has not joined a cluster yet";
    if (cluster.leader.empty())
        return "this node does not reach a majority of its cluster, or the cluster's leader";
    if (reaches_no_queue_leader(topology))
        return "this node does not reach the leader of any replicated queue";
    return {};
}

}  // namespace

ManagementServer::ManagementServer(Parts parts)
    : parts_(parts),
      started_(parts.clock.now().monotonic),
      memory_(std::make_shared<http::MemoryBudget>(
          budgets_of(parts.config, 0).http_bytes_max,
          "a share of the memory that follows vm_memory_high_watermark")) {}

Result<std::unique_ptr<ManagementServer>> ManagementServer::bind(Parts parts) {
    std::unique_ptr<ManagementServer> server(new ManagementServer(parts));
    const ManagementConfig& config = parts.config.management;
    auto service = HttpService::bind(
        {parts.config, parts.loop, parts.clock, parts.log},
        {"management", config.listener, config.tls_listener, config.tls});
    if (service.has_error()) return std::move(service).error();
    server->service_ = std::move(*service);
    return server;
}

ManagementServer::~ManagementServer() = default;

void ManagementServer::open(ResourceWatch& watch, Hooks hooks) {
    watch_ = &watch;
    hooks_ = std::move(hooks);
    CoreThread& thread = parts_.thread;
    if (hooks_.cluster()) {
        skew_ = std::make_unique<SkewWatch>(thread.loop(), parts_.clock, parts_.log, [this] {
            return clocks_of_peers(hooks_.cluster());
        });
    }
    const std::size_t lane =
        thread.add_inner_lane([this](EffectBatch& batch) { caller_->on_effects(batch); });
    caller_ = std::make_unique<AmqpCaller>(
        [&thread, lane](CommandBatch batch) { thread.submit_inner(lane, std::move(batch)); });
    slices_ = std::make_unique<SliceQueue>(
        [&thread](std::function<void()> slice) { thread.loop().post(std::move(slice)); });
    stop_check_ = std::make_unique<StopCheck>(
        parts_.core, thread.loop(), hooks_.members, parts_.config.replicate);
    api_ = std::make_unique<ManagementApi>(
        Api{api_options(parts_.config),
            parts_.core,
            parts_.clock,
            parts_.log,
            random_,
            PidNames{parts_.config.node_name, 0},
            *caller_,
            [this](std::function<void()> slice) { slices_->add(std::move(slice)); },
            [&thread](AdminRequest request, std::function<void(AdminReply)> done) {
                thread.administer(std::move(request), std::move(done));
            },
            [this] { return node_facts(); },
            [this] {
                return cluster_members(hooks_.cluster(), parts_.config.node_name, told_facts());
            },
            hooks_.members,
            hooks_.operate_replicas,
            std::bind_front(&StopCheck::run, stop_check_.get()),
            *hooks_.links},
        all_endpoints());
    http::ServerOptions options;
    options.body_bytes_max = parts_.config.management.body_bytes_max;
    options.body_limit_key = "management.http.max_body_size";
    options.memory = memory_;
    // All strangers together leave half of it to those who are known.
    options.unasked_body_bytes_max = std::min<std::uint64_t>(
        options.unasked_body_bytes_max, memory_->limit_bytes() / 2 / options.connections_max);
    service_->add_server(options, *api_);
    owners_server_ = &service_->add_server(options, *api_);
}

ToldFacts ManagementServer::told_facts() const {
    ToldFacts facts{
        node_facts(), parts_.config.server.product, parts_.config.server.version, true, true};
    facts.feature_level = static_cast<std::uint64_t>(kFeatureLevel);
    facts.clock_ms = static_cast<std::uint64_t>(parts_.clock.now().wall.count());
    return facts;
}

NodeFacts ManagementServer::node_facts() const {
    NodeFacts facts;
    for (const auto& listener : parts_.amqp_listeners)
        facts.listeners.push_back(
            listening_at(listener->name(), listener->tls() ? "amqp/ssl" : "amqp"));
    for (const auto& listener : service_->all())
        facts.listeners.push_back(
            listening_at(listener->name(), listener->tls() ? "https" : "http"));
    for (const auto& listener : hooks_.prometheus_listeners())
        facts.listeners.push_back(listening_at(
            listener->name(), listener->tls() ? "https/prometheus" : "http/prometheus"));
    if (const auto cluster = hooks_.cluster(); cluster && !cluster->listener.empty())
        facts.listeners.push_back(listening_at(cluster->listener, "clustering"));
    facts.pid = ::getpid();
    facts.uptime_ms = static_cast<std::uint64_t>((parts_.clock.now().monotonic - started_).count());
    facts.memory_bytes = anonymous_memory_bytes();
    facts.memory_limit_bytes = watch_->memory_limit_bytes();
    const Result<Volume> volume = volume_of(parts_.config.data_dir);
    facts.disk_free_bytes = volume.has_value() ? volume->free_bytes : 0;
    facts.disk_free_limit_bytes = watch_->disk_free_limit_bytes();
    facts.files_open = open_files();
    facts.files_max = open_files_max();
    facts.processors = std::max(1u, std::thread::hardware_concurrency());
    facts.memory_alarm = watch_->alarm().memory;
    facts.disk_alarm = watch_->alarm().disk;
    facts.accepts_clients = hooks_.accepts_clients();
    facts.listeners_suspended = hooks_.listeners_suspended();
    hooks_.add_storage_problems(facts);
    facts.under_maintenance = hooks_.under_maintenance();
    if (const auto cluster = hooks_.cluster())
        facts.cannot_serve = cluster_obstacle(*cluster, parts_.core.topology());
    for (const TlsCertificate& one : hooks_.certificates())
        facts.certificates.push_back({one.file.string(), one.not_after});
    for (const TlsCertificate& one : service_->certificates())
        facts.certificates.push_back({one.file.string(), one.not_after});
    return facts;
}

void ManagementServer::start(bool otherwise, const FatalHandler& on_fatal) {
    if (service_->empty() && !otherwise) return;
    service_->start("http", on_fatal);
}

void ManagementServer::adopt_owner(OwnedFd socket) {
    // What is posted must be copyable.
    auto shared = std::make_shared<OwnedFd>(std::move(socket));
    parts_.loop.post([this, shared] {
        owners_server_->adopt(std::move(*shared), {"control socket", true, true});
    });
}

void ManagementServer::answer_member(
    MemberRequest request, std::function<void(unsigned status, std::string body)> done) {
    api_->answer_member(
        std::move(request), [this, done = std::move(done)](http::MakeResponse make) {
            parts_.loop.post([done, make = std::move(make)] {
                http::Response response = make();
                done(response.status, std::move(response.body));
            });
        });
}

Result<void> ManagementServer::open_ports() { return service_->open_ports(); }

void ManagementServer::close_listeners() { service_->close_soon(); }

void ManagementServer::stop() {
    if (service_) service_->stop();
}

std::vector<std::string> ManagementServer::urls() const { return service_->urls("http"); }

}  // namespace lvt::broker
