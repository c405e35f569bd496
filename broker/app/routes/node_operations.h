// The routes that need more of a node than its core, and the state that they share. Those below
// /api/ctl exist for `leveret ctl` and for the other members, so no port serves them.
#pragma once

#include "broker/management/api/management_api.h"
#include "broker/management/views/queue_choice.h"
#include "broker/member/catch_up_barrier.h"
#include "broker/member/shard_handover.h"
#include "broker/node/condition_timer.h"
#include "broker/service/service.h"
#include "protocol/base/json_fields.h"

#include <atomic>
#include <functional>
#include <optional>
#include <span>
#include <thread>

namespace lvt::broker {

/// Only the core's thread may use it.
struct NodeOperations {
    /// The routes ask these things of the Application.
    struct Hooks {
        /// Calls `done` when no connection is left.
        std::function<void(std::function<void()> done)> stop_app;
        std::function<Result<void>()> start_app;
        std::function<Result<void>(bool suspended)> suspend_listeners;
        /// Returns true while the files of load_definitions are being imported.
        std::function<bool()> is_booting;
    };
    enum class AppState : std::uint8_t { running, stopping, stopped };

    NodeOperations(NodeContext& context, Hooks given);
    NodeOperations(const NodeOperations&) = delete;
    NodeOperations& operator=(const NodeOperations&) = delete;
    ~NodeOperations();

    /// Calls `done` when no client is left. It does nothing while an earlier stop is under way.
    void stop_app(const std::function<void()>& done);

    NodeContext& node;
    const Hooks hooks;
    AppState app;
    ConditionTimer timer;
    CatchUpBarrier barrier;
    ShardHandover handover;
    bool is_rebalancing = false;
    const Time started = node.clock.now();
    /// This thread stages a backup for a restore. It is joinable until its result is handled.
    std::thread staging;
    std::atomic<bool> is_stopping{false};
};

inline NodeOperations& operations_of(const CallPtr& call) {
    return *call->api.parts.find<NodeOperations>();
}

inline NodeContext& node_of(const CallPtr& call) { return operations_of(call).node; }

/// Returns false, and rejects the request, in a test broker.
bool has_data_directory(const CallPtr& call);

/// Guards a route that may end or restart the node, which an embedded broker leaves to its program.
template <void (*kRun)(const CallPtr&)>
void in_own_process(const CallPtr& call) {
    if (!has_data_directory(call)) return;
    if (node_of(call).options.on_restart_requested) return kRun(call);
    call->unavailable(
        "only the program that embeds this broker stops it or changes its membership");
}

/// Replies with 204, or with the error as 503.
void reply_with(const CallPtr& call, const Result<void>& result);

/// Returns the queue that the first two names of the path select, or null.
const QueueEntry* named_queue(const CallPtr& call);

/// Lets the leader or owner of named_queue() reply. Returns false if the queue is here or unknown,
/// or if another member has forwarded the request. If the queue's node is down, `otherwise` is
/// called; if that is null, the request fails.
bool forward_to_owner(const CallPtr& call, std::function<void()> otherwise = nullptr);

/// Returns whether the queue is a quorum queue, a stream or replicated.
inline bool has_quorum(const QueueEntry& queue) {
    return queue.replicated || queue.settings.type != QueueType::classic;
}

/// Reads "type", "vhost_pattern" and "queue_pattern". If a pattern is malformed, it rejects the
/// request and returns nothing.
std::optional<QueueChoice> chosen_queues(const CallPtr& call);

/// Replies with the state of each replica of named_queue().
void get_quorum_status(const CallPtr& call);

std::span<const Endpoint> access_routes();
std::span<const Endpoint> backup_routes();
std::span<const Endpoint> cluster_routes();
std::span<const Endpoint> damage_routes();
std::span<const Endpoint> list_routes();
std::span<const Endpoint> node_routes();
std::span<const Endpoint> queue_routes();
std::span<const Endpoint> quorum_routes();
std::span<const Endpoint> recovery_routes();
std::span<const Endpoint> replica_routes();
std::span<const Endpoint> stream_routes();

/// Returns the routes below /api/ctl that every node has.
std::vector<std::span<const Endpoint>> socket_routes();

}  // namespace lvt::broker
