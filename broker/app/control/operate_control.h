// OperateControl: verbs that act on queues, connections and the broker's limits, and stop_app and start_app. The core's thread only.
#pragma once

#include "broker/app/node/resource_watch.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"
#include "broker/management/views/pid_names.h"
#include "broker/net/amqp/core_thread.h"

#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

class OperateControl {
public:
    struct Hooks {
        std::function<void(std::function<void()> done)> stop_app;
        std::function<Result<void>()> start_app;
    };

    /// All must outlive it and what it has begun.
    OperateControl(
        const Core& core, CoreThread& thread, ResourceWatch& watch, const PidNames& pids,
        Members members, std::uint64_t memory_total_bytes, bool app_stopped, Hooks hooks);

    /// `done` is called once. False, and nothing is called: no such verb.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);
    bool app_running() const { return app_ == App::running; }
    /// Nobody is served, though all else goes on: `rabbitmq-upgrade drain`, until `revive`.
    bool under_maintenance() const { return drained_; }
    void stop_app(ControlHandler::Done done);
    /// Clients are let in.
    void on_serving();

private:
    enum class App { running, stopping, stopped };

    void purge_queue(const boost::json::object& args, ControlHandler::Done done);
    void delete_queue(const boost::json::object& args, ControlHandler::Done done);
    void close_connections(const boost::json::object& args, ControlHandler::Done done);
    /// Where a message would go.
    ControlAnswer route(const boost::json::object& args) const;
    void set_tracing(bool on, const boost::json::object& args, ControlHandler::Done done);
    void answer_after_alarm(ControlHandler::Done done);
    std::uint64_t limit_of(const boost::json::object& args) const;
    void start_app(ControlHandler::Done done);
    void drain(ControlHandler::Done done);
    void revive(const ControlHandler::Done& done);
    void await_startup(ControlHandler::Done done);
    void tell_waiting();

    const Core& core_;
    CoreThread& thread_;
    ResourceWatch& watch_;
    const PidNames& pids_;
    const Members members_;
    const std::uint64_t memory_total_bytes_;
    Hooks hooks_;
    App app_;
    bool drained_ = false;
    /// Clients are let in; a node of a cluster has become a member first.
    bool serving_ = false;
    /// await_startup, while it does not run, or nobody is let in.
    std::vector<ControlHandler::Done> awaiting_;
    /// These start_app requests wait until a stop has finished.
    std::vector<ControlHandler::Done> starts_;
};

}  // namespace lvt::broker
