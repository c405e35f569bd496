#include "broker/sqs/server.h"

#include "broker/auth/public_password.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/management/api/management_api.h"
#include "broker/sqs/auth/access_policy.h"
#include "broker/sqs/feature.h"
#include "broker/sqs/queues/queue_notes.h"
#include "broker/sqs/wire/peer_message.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {

namespace {

/// Long polls hold a connection each.
constexpr std::size_t kSqsConnectionsMax = 4096;
/// This fits a batch of one megabyte in which every character is escaped as six.
constexpr std::uint64_t kSqsBodyBytesMax = 6 * 1024 * 1024 + 64 * 1024;

void add_sqs_key(const CallPtr& call) {
    const sqs::AccessKey key{
        call->names[1], string_field(call->body, "secret"), string_field(call->body, "user")};
    if (!call->topology().find_user(key.user)) return call->not_found();
    if (key.id.empty() || key.secret.empty())
        return call->bad_request("An access key and its secret have at least one character");
    call->put({sqs::put_access_key(call->vhost, key)}, true);
}

void delete_sqs_key(const CallPtr& call) {
    call->remove(sqs::delete_access_key(call->vhost, call->names[1]));
}

constexpr Endpoint kSqsKeyRoutes[] = {
    {http::Verb::put, "/ctl/sqs-keys/{vhost}/{key}", Access::socket, add_sqs_key},
    {http::Verb::del, "/ctl/sqs-keys/{vhost}/{key}", Access::socket, delete_sqs_key},
};

}  // namespace

std::string fault_in_sqs_parameter(
    std::string_view component, std::string_view name, std::string_view value) {
    if (component != kSqsQueueComponent) return {};
    const auto about_queue = [name](std::string_view why) {
        return log_text(fmt::format("SQS queue '{}': {}", name, why), kLogLineMax);
    };
    if (!sqs::has_form_of_notes(value))
        return about_queue("the value must be an object with the objects 'attributes' and 'tags'");
    const sqs::QueueNotes notes = sqs::read_notes(value).value();
    if (const auto fault = sqs::fault_of(notes.attributes, sqs::is_fifo(name)))
        return about_queue(fault->message);
    const auto grants = sqs::read_policy(notes.text("Policy"), name);
    return grants.has_error() ? about_queue(grants.error().message) : std::string();
}

std::vector<std::span<const Endpoint>> sqs_socket_routes() { return {kSqsKeyRoutes}; }

std::unique_ptr<Service> make_sqs_server(NodeContext& node) {
    return std::make_unique<SqsServer>(node);
}

SqsServer::SqsServer(NodeContext& node)
    : HttpService(
          node, node.clock,
          {"sqs", node.config.http_ports.at("sqs"), {"http/sqs", "sqs"}, {"https/sqs", "sqss"}}),
      node_(node),
      timer_(node.thread->loop(), [this] {
          endpoint_->on_timer();
          arm();
      }) {
    node.parts.add(*this);
}

void SqsServer::attach() {
    const Config& config = node_.config;
    CoreThread& thread = *node_.thread;
    const std::size_t lane = thread.add_inner_lane([this](EffectBatch& batch) {
        endpoint_->on_effects(batch);
        arm();
    });
    // The other half of the memory for unacknowledged messages is left to AMQP consumers.
    const std::uint64_t in_flight_bytes_max = budgets_of(config, 0).unacked_bytes_max / 2;
    const std::uint64_t watermark = config.memory_limit_bytes;
    endpoint_ = &node_.keep(
        std::make_shared<sqs::Endpoint>(sqs::EndpointParts{
            *node_.core,
            node_.clock,
            random_,
            config.of<SqsConfig>().vhost,
            config.of<SqsConfig>().creates_queues,
            [&thread, lane](CommandBatch batch) { thread.submit_inner(lane, std::move(batch)); },
            thread.index_of_inner(lane),
            std::bind_front(&CoreThread::administer, &thread),
            in_flight_bytes_max,
            watermark / 4,
            watermark / 16,
            watermark / 8,
            [&thread](cluster::NodeId peer, Bytes bytes) {
                thread.call([peer, bytes = std::move(bytes)](Core& core, Time) mutable {
                    core.relay(peer, std::move(bytes));
                });
            },
            observer_}));
    node_.relay_subscribers[sqs::kPeerMessageVersion] = [this](const Relayed& relayed) {
        endpoint_->on_relayed(relayed);
        arm();
    };
    make_handler();
}

void SqsServer::make_handler() {
    const Config& config = node_.config;
    sqs::AccessRules access;
    access.vhost = config.of<SqsConfig>().vhost;
    access.default_user = config.default_user.name;
    access.keys_only = config.of<SqsConfig>().keys_only || !takes_internal_passwords(config);
    access.accepts_any_key = config.of<SqsConfig>().accepts_any_key;
    if (access.accepts_any_key)
        node_.log.log(
            LogLevel::warning,
            "sqs.accept_any_key is set: every client that reaches the SQS port acts as user '{}'",
            access.default_user);
    access.loopback_users = {config.loopback_users.begin(), config.loopback_users.end()};
    handler_ = &node_.keep(
        std::make_shared<sqs::Handler>(sqs::HandlerParts{
            *endpoint_,
            *node_.core,
            node_.clock,
            std::move(access),
            [this](std::function<void()> work) {
                node_.thread->loop().post([this, work = std::move(work)] {
                    work();
                    arm();
                });
            },
            [this] { return node_.clients.is_accepting(); },
            [&resources = *node_.watch](std::size_t bytes) {
                resources.wake();
                resources.count_read(bytes);
            }}));
}

void SqsServer::arm() {
    if (const auto deadline = endpoint_->next_deadline())
        timer_.arm_at_latest(*deadline, node_.clock.now().monotonic);
}

void SqsServer::start() {
    if (all().empty()) return;
    http::ServerOptions options;
    options.connections_max = kSqsConnectionsMax;
    options.body_bytes_max = kSqsBodyBytesMax;
    add_server(options, *handler_);
    start_thread("sqs");
}

}  // namespace lvt::broker
