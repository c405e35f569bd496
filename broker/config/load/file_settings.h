// Reads configuration files, which hold lines of rabbitmq.conf or Erlang terms.
#pragma once

#include "broker/config/config.h"
#include "broker/config/keys/key_rules.h"
#include "broker/config/load/faults.h"

#include <filesystem>
#include <string>
#include <vector>

namespace lvt::broker {

struct FileSettings {
    /// A later assignment overrides an earlier one.
    std::vector<Assignment> assignments;
    /// These files were read.
    std::vector<std::filesystem::path> files;
    std::vector<std::string> warnings;
};

[[nodiscard]] FileSettings read_config_files(const ConfigSources& sources, Faults& faults);

}  // namespace lvt::broker
