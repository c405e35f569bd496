// BrokerControl: what `leveret ctl` asks, answered from the core. Lives on the core's thread.
#pragma once

#include "broker/config/config.h"
#include "broker/control/control_thread.h"
#include "broker/control/control_verb.h"
#include "broker/core/core.h"
#include "broker/management/api/node_facts.h"
#include "broker/management/views/members.h"
#include "broker/management/views/pid_names.h"
#include "broker/management/views/recent_log.h"
#include "broker/member/cluster_server.h"
#include "broker/net/accept/listener.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/net/tls/tls_context.h"
#include "broker/node/resource_watch.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// What control asks of the application, on the core's thread.
struct ControlHooks {
    std::function<void()> on_stop_requested;
    /// Calls `done` when no connection is left.
    std::function<void(std::function<void()> done)> stop_app;
    std::function<Result<void>()> start_app;
    /// That clients are shown.
    std::function<std::vector<TlsCertificate>()> certificates;
    /// Takes a client of the control socket that speaks HTTP.
    std::function<void(OwnedFd)> speaks_http;
    /// Takes a client of the control socket that speaks AMQP.
    std::function<void(OwnedFd)> speaks_amqp;
    /// Nothing: the node is in no cluster and wants none.
    std::function<std::optional<ClusterStatus>()> cluster_status;
    std::function<ToldFacts()> node_facts;
    /// Null: the same.
    std::function<ClusterServer*()> cluster;
    /// Null: there is none.
    std::function<storage::DurableStore*()> store;
    Members members;
    /// The data is marked for removal (node_reset.h): the broker ends and begins anew, its app stopped.
    std::function<void()> restart;
    /// Until start_app.
    bool app_stopped = false;
    /// As those of ApplicationOptions.
    std::function<void(std::optional<LogLevel>)> set_log_level;
    std::function<void()> rotate_logs;
    /// True while the files of load_definitions are being imported.
    std::function<bool()> is_booting;
    /// The operator has given up all damaged messages.
    std::function<void()> on_damage_discarded;
    /// Closes the AMQP listeners or opens them again. Open connections are not affected.
    std::function<Result<void>(bool suspended)> suspend_listeners;
    /// The verbs of the optional parts of the node.
    ControlVerbs verbs = {};
};

class BrokerControl {
public:
    /// Binds the control socket in `directory`, unless that is empty; it is served from then on, and answers while the core's loop runs. All must outlive it.
    [[nodiscard]] static Result<std::unique_ptr<BrokerControl>> open(
        const std::filesystem::path& directory,
        const Config& config, const Core& core, CoreThread& thread, const Clock& clock,
        ResourceWatch& watch, const std::vector<std::shared_ptr<Listener>>& listeners,
        RecentLog& log, ControlHooks hooks);
    bool has_socket() const { return thread_ != nullptr; }
    /// Runs a verb as if it came from the socket.
    void run(const std::string& verb, const boost::json::object& args, ControlHandler::Done done);
    /// The names that it gives to connections and channels.
    const PidNames& pids() const;
    /// As `leveret ctl stop_app`.
    void stop_app();
    /// See OperateControl.
    bool under_maintenance() const;
    /// Clients are let in.
    void on_serving();
    /// What another member asks of this node: {"verb", "args"}. `done` is called once, with rabbitmqctl's exit code and the value, or
    /// what is wrong.
    void answer_member(
        const std::string& question, std::function<void(unsigned code, std::string text)> done);
    /// When the loop does not run any more.
    ~BrokerControl();

private:
    class Handler;
    BrokerControl();

    std::unique_ptr<Handler> handler_;
    std::unique_ptr<ControlThread> thread_;
};

}  // namespace lvt::broker
