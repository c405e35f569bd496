// Finds the logins and SQS clients that a broker with this configuration would treat more
// strictly than their operator may expect.
#pragma once

#include "broker/config/config.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// Returns warnings. If a broker runs on the data directory, its definitions are examined too.
[[nodiscard]] std::vector<std::string> examine_access(const Config& config);

}  // namespace lvt::broker
