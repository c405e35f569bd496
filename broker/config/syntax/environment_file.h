// Reads rabbitmq-env.conf, a file of environment variables that RabbitMQ's scripts source:
//
//   # a comment
//   NODENAME=rabbit@mq                  sets RABBITMQ_NODENAME, unless the environment has it
//   export RABBITMQ_NODE_PORT="5673"    overrides the environment, because it has the prefix
//   MNESIA_BASE=${HOME}/mnesia          expands existing variables
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

/// Adds the file's variables to `environment`. A line that needs a shell is skipped, and reported
/// in `warnings`. A missing file is no error.
void read_environment_file(
    const std::filesystem::path& path, std::map<std::string, std::string>& environment,
    std::vector<std::string>& warnings);

}  // namespace lvt::broker
