// MessageControl handles the verbs of `leveret ctl` for the messages of a queue on this node.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/ctl/control_server.h"
#include "broker/net/amqp/core_thread.h"

#include <boost/json/object.hpp>

#include <string>
#include <string_view>

namespace lvt::broker {

class MessageControl {
public:
    /// `thread` must outlive all requests in progress.
    explicit MessageControl(CoreThread& thread) : thread_(thread) {}

    static bool knows(std::string_view verb);
    /// Requires knows(verb). Calls `done` once.
    void operate(
        const std::string& verb, const boost::json::object& args, const ControlHandler::Done& done);

private:
    void peek(const boost::json::object& args, const ControlHandler::Done& done);
    void move(const boost::json::object& args, const ControlHandler::Done& done);
    void pause(bool paused, const boost::json::object& args, const ControlHandler::Done& done);

    CoreThread& thread_;
};

}  // namespace lvt::broker
