// Handles the verbs of ctl that list and restart shovels and federation links.
#pragma once

#include "broker/ctl/control_server.h"
#include "broker/transfer/links/link_supervisor.h"

#include <boost/json/object.hpp>

#include <string>

namespace lvt::broker {

/// Runs on the core's thread. Returns false without calling `done` if the verb is another one.
bool operate_links(
    LinkSupervisor& links, const std::string& verb, const boost::json::object& args,
    const ControlHandler::Done& done);

}  // namespace lvt::broker
