// ApplicationOptions: what the owner of a node gives it, and how the node reports back.
#pragma once

#include "broker/config/config.h"
#include "broker/management/views/recent_log.h"
#include "broker/net/io/event_loop.h"

#include <filesystem>
#include <functional>
#include <optional>

namespace lvt::testkit {
class Kit;
}  // namespace lvt::testkit

namespace lvt::broker {

struct NodeMemory;

/// The functions are called on any of the node's threads, and must not call Application::stop().
struct ApplicationOptions {
    Config config;
    /// It must outlive the node, like the targets of the other pointers.
    RecentLog* log = nullptr;
    /// Reports once that the node has failed for good.
    FatalHandler on_fatal;
    /// The node serves `leveret ctl` in the data directory.
    bool control_socket = false;
    /// Reports once that clients can connect, possibly before Application::start() returns.
    std::function<void()> on_ready;
    /// Passes on `leveret ctl stop`.
    std::function<void()> on_stop_requested;
    /// After `leveret ctl reset`, the owner must stop the node and start it with `app_stopped`.
    std::function<void()> on_restart_requested;
    /// The member's data is damaged. The owner must stop the node and start it again, which sets
    /// the data aside. Without this function, the node fails.
    std::function<void()> on_rejoin_requested;
    /// These two are null if `leveret ctl` may not control the log.
    std::function<void(std::optional<LogLevel>)> set_log_level;
    std::function<void()> rotate_logs;
    /// Reads the configuration again, for `rabbitmq-plugins`. Without this function, plugins open
    /// their ports only at a start.
    std::function<Result<Config>()> load_config;
    /// The node serves no client and looks for no cluster until `leveret ctl start_app`.
    bool app_stopped = false;
    /// With `serve --isolated`, the stored links wait for an operator.
    bool isolated = false;
    /// The process belongs to another program. The memory alarm then counts only the node's own
    /// memory, and the data directory starts small.
    bool is_embedded = false;

    // Only test brokers set the following fields. No configuration key leads to them.

    /// It replaces the data directory.
    NodeMemory* memory = nullptr;
    /// All nodes of a test broker share this clock for messages.
    const Clock* message_clock = nullptr;
    testkit::Kit* kit = nullptr;
    unsigned kit_node = 0;
    /// The node serves `leveret ctl` in this directory, unless it is empty.
    std::filesystem::path control_directory;

    /// It is empty if the node has no control socket.
    const std::filesystem::path& socket_directory() const {
        return control_socket ? config.data_dir : control_directory;
    }
};

}  // namespace lvt::broker
