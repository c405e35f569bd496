// Examines the definitions of a running broker for what this version would refuse or treat
// differently, so that an operator learns of it before the restart.
#pragma once

#include "broker/app/process/finding.h"
#include "broker/config/config.h"

#include <vector>

namespace lvt::broker {

/// Finds nothing unless a broker runs on the directory.
void examine_running_definitions(const Config& config, std::vector<Finding>& findings);

}  // namespace lvt::broker
