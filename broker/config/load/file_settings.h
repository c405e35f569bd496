// What configuration files say: rabbitmq.conf's lines, and Erlang terms.
#pragma once

#include "broker/config/config.h"
#include "broker/config/keys/key_rules.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <string>
#include <vector>

namespace lvt::broker {

struct FileSettings {
    /// A later one wins.
    std::vector<Assignment> assignments;
    /// Those that were read.
    std::vector<std::filesystem::path> files;
    std::vector<std::string> warnings;
};

/// `invalid`, with file and line: a file cannot be read, or makes no sense.
[[nodiscard]] Result<FileSettings> read_config_files(const ConfigSources& sources);

}  // namespace lvt::broker
