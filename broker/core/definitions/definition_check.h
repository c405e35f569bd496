// Checks that a change of definitions is valid, and that the objects which it names exist.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"

#include <optional>

namespace lvt::broker {

/// Returns why the change cannot be made, or nothing if it can.
std::optional<AdminReply> refuse(
    const Topology& topology, const MetadataCommand& command, ChangeDefinitions::Require require);

}  // namespace lvt::broker
