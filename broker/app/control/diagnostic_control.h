// DiagnosticControl answers the requests for the log, the memory and the message sizes. It runs on
// the core's thread.
#pragma once

#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"
#include "broker/management/views/recent_log.h"

#include <boost/json/object.hpp>

#include <string>
#include <utility>

namespace lvt::broker {

class DiagnosticControl {
public:
    /// `core` and `log` must outlive it.
    DiagnosticControl(const Core& core, const RecentLog& log, Members members)
        : core_(core), log_(log), members_(std::move(members)) {}

    /// Calls `done` once, or returns false without calling it if the verb is not one of its own.
    bool operate(
        const std::string& verb, const boost::json::object& args,
        const ControlHandler::Done& done) const;

private:
    boost::json::object log_tail(const boost::json::object& args) const;
    void message_sizes(bool local, const ControlHandler::Done& done) const;

    const Core& core_;
    const RecentLog& log_;
    const Members members_;
};

}  // namespace lvt::broker
