// `leveret doctor` finds what would keep a broker with this configuration from starting or from
// staying healthy. It changes nothing.
#pragma once

#include "broker/app/process/finding.h"
#include "broker/config/config.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// Checks the machine, and tries the start and the import of the definitions.
[[nodiscard]] std::vector<Finding> examine(const Config& config, bool isolated);

/// Returns the problems of examine() that lie in the settings or in the files that they name. It
/// leaves out the state of the machine, such as a busy port or a full disk.
[[nodiscard]] std::vector<std::string> faults_of_start(const Config& config);

/// Appends what is wrong with the certificates, the log file and the definitions, unless `faults`
/// has it already. The configuration may lack the settings that the loader has rejected.
void add_faults_of_files(const Config& config, std::vector<std::string>& faults);

/// Returns whether the node may need other nodes before it can accept clients.
[[nodiscard]] bool waits_for_peers(const Config& config);

/// Prints one line per finding to standard output. Returns the exit code: 1 if there is a problem,
/// otherwise 0.
[[nodiscard]] int report(const std::vector<Finding>& findings);

}  // namespace lvt::broker
