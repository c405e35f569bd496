// Forwards a control request about one queue to the queue's leader or owner. All calls are made on
// the core's thread.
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

/// Returns false if the queue is here or unknown, or if another member has forwarded the request
/// ("local"). Otherwise `done` gets the reply of the queue's node. If that node is down,
/// `otherwise` is called; if it is null, the request fails.
bool ask_home(
    const Topology& topology, const Members& members, const OwnerRequest& question,
    const ControlHandler::Done& done, std::function<void()> otherwise);

/// Converts another member's reply into the reply for ctl.
ControlAnswer answer_of(const MemberSaid::Told& told);

}  // namespace lvt::broker
