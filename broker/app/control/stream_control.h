// StreamControl handles the verbs of `rabbitmq-streams`. It runs on the core's thread.
#pragma once

#include "broker/core/core.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"
#include "broker/net/amqp/core_thread.h"

#include <boost/json/object.hpp>

#include <string>

namespace lvt::broker {

class StreamControl {
public:
    /// The references must outlive this object and its requests. `node` is this node's name.
    StreamControl(const Core& core, CoreThread& thread, Members members, std::string node)
        : core_(core), thread_(thread), members_(std::move(members)), node_(std::move(node)) {}

    /// Calls `done` once, or returns false without calling it if the verb is another one.
    bool operate(
        const std::string& verb, const boost::json::object& args, ControlHandler::Done& done);

private:
    /// Handles a verb that the stream's owner or leader answers.
    void ask_stream(
        const std::string& verb, const boost::json::object& args, const ControlHandler::Done& done);
    /// Returns this node's row of stream_status, or no row if it has no replica of the stream.
    boost::json::array own_status(const boost::json::object& args) const;
    /// Replies with the rows of all replicas that are online. The leader's comes first.
    void collect_status(const boost::json::object& args, const ControlHandler::Done& done);
    void add_super_stream(const boost::json::object& args, const ControlHandler::Done& done);
    void delete_super_stream(const boost::json::object& args, const ControlHandler::Done& done);
    void change(ChangeDefinitions request, const ControlHandler::Done& done);

    const Core& core_;
    CoreThread& thread_;
    const Members members_;
    const std::string node_;
};

}  // namespace lvt::broker
