// Checks the files of all TLS listeners together, whereas a start stops at the first one that fails.
#pragma once

#include "broker/config/config.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// Appends a line for each key whose file cannot be used, unless `faults` already names that key.
void add_tls_faults(const Config& config, std::vector<std::string>& faults);

}  // namespace lvt::broker
