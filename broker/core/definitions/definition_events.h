// The events of changes to queues, exchanges, bindings, users, policies and virtual hosts.
#pragma once

#include "broker/core/context/event_log.h"

namespace lvt::broker {

/// Adds the events of a command that is about to be applied. A command that changes nothing has
/// none. Passwords, their hashes and the values of parameters never appear in an event.
void log_definition_events(EventLog& log, const Topology& topology, const MetadataCommand& command);

}  // namespace lvt::broker
