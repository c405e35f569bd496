// Reads rabbitmq-env.conf, a shell script that sets environment variables:
//
//   NODENAME=rabbit@$(hostname -s)      sets RABBITMQ_NODENAME, unless the environment has it
//   export RABBITMQ_NODE_PORT="5673"    overrides the environment, because it has the prefix
//
// As in RabbitMQ, /bin/sh runs it.
#pragma once

#include "protocol/base/result.h"

#include <sys/types.h>

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

struct EnvironmentFile {
    /// These are the inherited variables, with the file's changes.
    std::map<std::string, std::string> variables;
    /// The script has ended with this umask.
    mode_t umask = 0;
    std::vector<std::string> warnings = {};
};

/// It fails if the shell does not reach the end of the file, or if a failed command may have left
/// an address, a path or a secret empty. Errors never quote the file, which may have passwords.
[[nodiscard]] Result<EnvironmentFile> run_environment_file(
    const std::filesystem::path& path, const std::map<std::string, std::string>& inherited);

}  // namespace lvt::broker
