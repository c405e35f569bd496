// Is a change of definitions sound, and are the things there that it speaks of?
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/topology/topology.h"

#include <optional>

namespace lvt::broker {

/// Why the change cannot be made; nothing: it can.
std::optional<AdminReply> refuse(
    const Topology& topology, const MetadataCommand& command, ChangeDefinitions::Require require);

}  // namespace lvt::broker
