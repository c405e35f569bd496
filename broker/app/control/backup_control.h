// BackupControl handles `leveret ctl backup` on the core's thread.
#pragma once

#include "broker/app/cluster/catch_up_barrier.h"
#include "broker/ctl/control_server.h"
#include "storage/durable_store.h"

#include <filesystem>
#include <functional>
#include <string>

namespace lvt::broker {

class BackupControl {
public:
    /// `store` returns null if there is none. The references and the store must outlive a backup.
    BackupControl(
        const Core& core, CoreThread& thread, Members members, std::filesystem::path data_dir,
        std::function<storage::DurableStore*()> store)
        : core_(core),
          loop_(thread.loop()),
          barrier_(core, thread, std::move(members)),
          data_dir_(std::move(data_dir)),
          store_(std::move(store)) {}

    /// Calls `done` once, or returns false without calling it if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    /// Makes the copy, and replies with `report` when it is durable.
    void copy(
        const std::filesystem::path& target, const boost::json::object& report,
        const ControlHandler::Done& done);

    const Core& core_;
    EventLoop& loop_;
    CatchUpBarrier barrier_;
    const std::filesystem::path data_dir_;
    const std::function<storage::DurableStore*()> store_;
};

}  // namespace lvt::broker
