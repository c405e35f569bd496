// RecoveryControl handles `leveret ctl recover_cluster` on the core's thread.
#pragma once

#include "broker/app/cluster/cluster_server.h"
#include "broker/app/node/condition_timer.h"
#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

class RecoveryControl {
public:
    struct Hooks {
        std::function<std::optional<ClusterStatus>()> cluster_status;
        /// Stops the broker and starts it again within the process.
        std::function<void()> restart;
        Members members;
    };

    /// The references must outlive it and every request.
    RecoveryControl(
        const Core& core, EventLoop& loop, const Clock& clock, std::filesystem::path data_dir,
        LogSink& log, Hooks hooks)
        : core_(core),
          clock_(clock),
          started_(clock.now().monotonic),
          data_dir_(std::move(data_dir)),
          log_(log),
          hooks_(std::move(hooks)),
          timer_(loop) {}

    /// Calls `done` once. Returns false, and calls nothing, if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    void recover(
        const std::vector<MemberSaid>& replies, bool report_only, const ControlHandler::Done& done);

    const Core& core_;
    const Clock& clock_;
    const Milliseconds started_;
    const std::filesystem::path data_dir_;
    LogSink& log_;
    const Hooks hooks_;
    ConditionTimer timer_;
};

}  // namespace lvt::broker
