// Decides who may read the events of amq.rabbitmq.event.
#pragma once

#include "broker/core/context/permission_check.h"

namespace lvt::broker {

struct CoreContext;

/// Events describe all virtual hosts and users, so read permission alone is not enough by default.
/// `action` begins the error's text, as in "binding to exchange 'x'".
Done check_event_reader(const CoreContext& core, const SessionState& session, ByteView action);

}  // namespace lvt::broker
