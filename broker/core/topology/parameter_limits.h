// Applies the configured limits on the number and size of parameters. As in RabbitMQ, policies and
// the limits of virtual hosts count as parameters.
#pragma once

#include "broker/config/core_rules.h"
#include "broker/core/api/metadata_command.h"

#include <vector>

namespace lvt::broker {

class Topology;

/// Returns which limit `commands` would exceed, or an empty string. A parameter that exists may be
/// set again even if its component has reached its limit.
Bytes exceeded_parameter_limit(
    const Topology& topology, const ResourceLimits& limits,
    const std::vector<MetadataCommand>& commands);

}  // namespace lvt::broker
