// The rule that names and routing keys have at most 255 bytes, which is all that AMQP can encode.
//
// The core applies it before it makes or proposes a change, whichever entry point the change came
// through. It does not apply it to committed or stored changes, because versions up to 0.3.0 have
// accepted longer names, and all replicas must apply a change alike.
#pragma once

#include "broker/core/topology/topology.h"

#include <vector>

namespace lvt::broker {

/// Describes the first name or key of the command that is too long, or returns an empty string.
Bytes long_name_in(const MetadataCommand& command);
/// As long_name_in(), but accepts the definition of an object that exists already.
Bytes new_long_name_in(const Topology& topology, const MetadataCommand& command);

/// Returns the commands that cut the long names in stored queue arguments and policies to 255
/// bytes. A definition that refers to an existing exchange with a long name stays as it is.
std::vector<MetadataCommand> cut_long_names(const Topology& topology);

}  // namespace lvt::broker
