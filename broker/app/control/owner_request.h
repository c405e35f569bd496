// What concerns one queue is done by the node that serves it, whichever node was asked. The core's thread only.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/ctl/control_server.h"
#include "broker/management/views/members.h"

#include <boost/json/object.hpp>

#include <functional>
#include <string>

namespace lvt::broker {

/// A verb of the control socket. `args` names the queue and its virtual host.
struct OwnerRequest {
    std::string verb;
    const boost::json::object& args;
};

/// False: the queue is here, or unknown, or another member asks already ("local"). Else the node that serves it answers `done`. `otherwise` is done where that node is
/// down; null: that is refused.
bool ask_home(
    const Topology& topology, const Members& members, const OwnerRequest& question,
    const ControlHandler::Done& done, std::function<void()> otherwise);

/// As the other node would have answered ctl.
ControlAnswer answer_of(const MemberSaid::Told& told);

}  // namespace lvt::broker
