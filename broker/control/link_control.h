// The verbs of the control socket that list and restart shovels and federation links.
#pragma once

#include "broker/control/control_verb.h"
#include "broker/links/runtime/link_supervisor.h"

namespace lvt::broker {

/// `links` must outlive the requests.
[[nodiscard]] ControlVerbs link_control_verbs(LinkSupervisor& links);

}  // namespace lvt::broker
