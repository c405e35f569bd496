// The commands of `rabbitmq-plugins`. They need no running broker.
#pragma once

#include "broker/ctl/ctl_options.h"

#include <ostream>

namespace lvt::broker {

/// Returns the exit code.
int run_plugins(const CtlOptions& options, std::ostream& out, std::ostream& err);

}  // namespace lvt::broker
