#include "broker/app/routes/node_operations.h"

#include "broker/core/topology/topology.h"

#include <utility>

namespace lvt::broker {

NodeOperations::NodeOperations(NodeContext& context, Hooks given)
    : node(context),
      hooks(std::move(given)),
      app(node.options.app_stopped ? AppState::stopped : AppState::running),
      timer(node.thread->loop()),
      barrier(*node.core, *node.thread, node.members()),
      handover(*node.core, *node.thread) {}

NodeOperations::~NodeOperations() {
    is_stopping = true;
    if (staging.joinable()) staging.join();
}

void NodeOperations::stop_app(const std::function<void()>& done) {
    if (app == AppState::stopping) return;
    // A node under maintenance has no clients.
    if (std::exchange(node.is_under_maintenance, false)) app = AppState::stopped;
    if (app == AppState::stopped) return done();
    app = AppState::stopping;
    hooks.stop_app([this, done] {
        app = AppState::stopped;
        done();
    });
}

bool has_data_directory(const CallPtr& call) {
    if (!node_of(call).config.data_dir.empty()) return true;
    call->unavailable(
        "a test broker has no data directory, and only the test kit stops or resets it");
    return false;
}

void reply_with(const CallPtr& call, const Result<void>& result) {
    result.has_value() ? call->done(204) : call->unavailable(result.error().message);
}

const QueueEntry* named_queue(const CallPtr& call) {
    const VirtualHost* const host = call->topology().find_vhost(call->names[0]);
    return host ? host->find_queue(call->names[1]) : nullptr;
}

bool forward_to_owner(const CallPtr& call, std::function<void()> otherwise) {
    const QueueEntry* const queue = named_queue(call);
    if (!call->is_of_all() || !queue || call->api.members.is_here(*queue)) return false;
    call->ask_members(
        queue->server, [call, otherwise = std::move(otherwise)](std::vector<MemberSaid> replies) {
            if (!replies.empty() && replies.front().told)
                return call->pass_on(std::move(*replies.front().told));
            if (otherwise) return otherwise();
            const std::string owner = replies.empty() ? "a node" : replies.front().node;
            call->unavailable(
                fmt::format("queue '{}' is on {}, which is down", call->names[1], owner));
        });
    return true;
}

std::optional<QueueChoice> chosen_queues(const CallPtr& call) {
    QueueChoice out;
    const Bytes type = string_field(call->body, "type");
    if (type == "classic") out.type = QueueType::classic;
    if (type == "quorum") out.type = QueueType::quorum;
    if (type == "stream") out.type = QueueType::stream;
    for (const auto& [key, pattern] :
         {std::pair("vhost_pattern", &out.vhosts), std::pair("queue_pattern", &out.queues)}) {
        const Bytes text = string_field(call->body, key);
        // These patterns match every name, so they are not evaluated.
        if (text.empty() || text == ".*") continue;
        Result<Regex> parsed = Regex::parse(text);
        if (parsed.has_error()) {
            call->bad_request(parsed.error().message);
            return std::nullopt;
        }
        *pattern = std::move(*parsed);
    }
    return out;
}

std::vector<std::span<const Endpoint>> socket_routes() {
    return {
        access_routes(),
        backup_routes(),
        cluster_routes(),
        damage_routes(),
        list_routes(),
        node_routes(),
        queue_routes(),
        quorum_routes(),
        recovery_routes(),
        stream_routes()};
}

}  // namespace lvt::broker
