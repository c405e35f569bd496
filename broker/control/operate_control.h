// OperateControl: verbs that act on queues, connections and the broker's limits, and stop_app and start_app. The core's thread only.
#pragma once

#include "broker/control/control_verb.h"
#include "broker/management/views/pid_names.h"
#include "broker/node/resource_watch.h"

#include <functional>
#include <vector>

namespace lvt::broker {

class OperateControl {
public:
    struct Hooks {
        std::function<void(std::function<void()> done)> stop_app;
        std::function<Result<void>()> start_app;
    };

    OperateControl(bool app_stopped, Hooks hooks)
        : hooks_(std::move(hooks)), app_(app_stopped ? App::stopped : App::running) {}

    /// This object and the references must outlive the rows.
    ControlVerbs verbs(ResourceWatch& watch, const PidNames& pids, std::uint64_t memory_bytes);
    bool app_running() const { return app_ == App::running; }
    /// Nobody is served, though all else goes on: `rabbitmq-upgrade drain`, until `revive`.
    bool under_maintenance() const { return drained_; }
    /// Clients are let in.
    void on_serving();

private:
    enum class App { running, stopping, stopped };

    void stop_app(const ControlRequest& request);
    void start_app(const ControlRequest& request);
    void drain(const ControlRequest& request);
    void revive(const ControlRequest& request);
    void await_startup(const ControlRequest& request);
    void reply_to_waiting();

    Hooks hooks_;
    App app_;
    bool drained_ = false;
    /// Clients are let in; a node of a cluster has become a member first.
    bool serving_ = false;
    /// await_startup, while it does not run, or nobody is let in.
    std::vector<ControlRequest> awaiting_;
    /// These start_app requests wait until a stop has finished.
    std::vector<ControlRequest> starts_;
};

}  // namespace lvt::broker
