// The groups of verbs that every node has. Each is defined in the file of its name. The rows own
// the state of their handlers, and the references must outlive them.
#pragma once

#include "broker/config/config.h"
#include "broker/control/control_verb.h"
#include "broker/management/views/pid_names.h"
#include "broker/management/views/queue_choice.h"
#include "broker/management/views/recent_log.h"
#include "storage/durable_store.h"

#include <filesystem>
#include <functional>
#include <memory>

namespace lvt::broker {

struct ClusterVerbHooks {
    /// Returns null if the node wants no cluster.
    std::function<ClusterServer*()> cluster;
    std::function<bool()> app_running;
    /// Stops the broker and starts it again within the process, with its app stopped.
    std::function<void()> restart;
};

ControlVerbs admin_control_verbs(const Config& config, LogSink& log);
/// `store` returns null for a broker in memory.
ControlVerbs backup_control_verbs(
    const ControlNode& node, const std::filesystem::path& data_dir,
    std::function<storage::DurableStore*()> store, LogSink& log);
ControlVerbs cluster_control_verbs(
    const ControlNode& node, const std::filesystem::path& data_dir, ClusterVerbHooks hooks);
/// `store` is null for a broker in memory. `on_discarded` is called after a successful run.
ControlVerbs damage_control_verbs(storage::DurableStore* store, std::function<void()> on_discarded);
ControlVerbs diagnostic_control_verbs(const RecentLog& log);
ControlVerbs list_control_verbs(const PidNames& pids);
ControlVerbs message_control_verbs();
ControlVerbs parameter_control_verbs(const Config& config);
ControlVerbs quorum_control_verbs(EventLoop& loop);
ControlVerbs recovery_control_verbs(
    EventLoop& loop, const Clock& clock, const std::filesystem::path& data_dir, LogSink& log,
    std::function<void()> restart);
ControlVerbs replica_control_verbs(EventLoop& loop);
ControlVerbs stream_control_verbs();

/// rabbitmqctl has three ways to report a missing user.
enum class Wording : std::uint8_t { users, permissions, limits };
void fail_for_user(const ControlRequest& request, ByteView name, Wording wording);
/// Changes the definitions, and replies with the outcome.
void commit_changes(
    const ControlRequest& request, std::vector<MetadataCommand> commands,
    ChangeDefinitions::Require require = ChangeDefinitions::Require::nothing,
    Wording wording = Wording::users);

/// Returns a handler that owns `state`, and calls a function or a method with it.
template <class State, class Handler>
auto with_state(std::shared_ptr<State> state, Handler handler) {
    return [state = std::move(state), handler](const ControlRequest& request) {
        std::invoke(handler, *state, request);
    };
}

/// Returns whether the queue is a quorum queue, a stream or replicated.
inline bool has_quorum(const QueueEntry& queue) {
    return queue.replicated || queue.settings.type != QueueType::classic;
}

/// Reads "type", "vhost_pattern" and "queue_pattern". If a pattern is malformed, it fails the
/// request and returns nothing.
std::optional<QueueChoice> chosen_queues(const ControlRequest& request);

}  // namespace lvt::broker
