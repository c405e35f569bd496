// rabbitmq-env.conf: variables of RabbitMQ's environment in a file that its scripts read as a shell does.
//
//     # a comment
//     NODENAME=rabbit@mq                     RABBITMQ_NODENAME, unless the environment has it
//     export RABBITMQ_NODE_PORT="5673"       with the prefix the file wins
//     MNESIA_BASE=${HOME}/mnesia             variables that are there are put in
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

/// Puts them into `environment`. A line that needs a shell is passed over, and `warnings` has its number. No file: nothing happens.
void read_environment_file(
    const std::filesystem::path& path, std::map<std::string, std::string>& environment,
    std::vector<std::string>& warnings);

}  // namespace lvt::broker
