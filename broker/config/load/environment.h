// The environment's part of the configuration: the variables of the RabbitMQ image, and LEVERET_DATA_DIR.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/faults.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

struct EnvironmentSettings {
    std::vector<Assignment> assignments;
    /// Certificates of the HTTP API, for a broker that serves it. `named`: they are its own, not only AMQP's.
    std::vector<Assignment> management_tls;
    bool management_tls_is_named = false;
    /// The variable by which the links between nodes are to be encrypted; empty: there is none.
    std::string encrypts_links;
    std::vector<std::string> warnings;
};

/// Empty variables count as absent. Reads the files that RABBITMQ_DEFAULT_*_FILE name. `host` completes a node name.
[[nodiscard]] EnvironmentSettings read_environment(
    const std::map<std::string, std::string>& environment, const std::string& host, Faults& faults);

/// HOST:PORT at which a task of Marathon is found, where `formation` (cluster_formation.*) asks for that mechanism: the host port that its keys name, else the
/// first. Empty: only Marathon's API has the address. Nothing: there is no such task or port.
[[nodiscard]] std::optional<std::string> marathon_address(
    const std::map<std::string, std::string>& environment,
    const std::map<std::string, std::string>& formation);

/// "rabbit" or "rabbit@host" as RabbitMQ completes it.
[[nodiscard]] std::string complete_node_name(const std::string& name, const std::string& host);

}  // namespace lvt::broker
