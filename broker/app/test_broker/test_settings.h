// The settings of a test broker, and the configuration that they give each of its nodes.
#pragma once

#include "broker/config/config.h"
#include "broker/testkit/kit_options.h"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::broker {

struct TestPortRange {
    unsigned first = 0;
    /// With 0, the system chooses among all ports.
    unsigned count = 0;
    /// The search for a free port starts at this offset, modulo `count`.
    unsigned next = 0;
};

struct TestSettings {
    /// The profile is "rabbitmq", "3.13", "4.2" or "leveret".
    std::string like = "rabbitmq";
    /// Only the features of the profile's RabbitMQ and of `plugins` exist.
    bool strict = false;
    std::vector<std::string> plugins;
    unsigned nodes = 1;
    /// AMQP uses TLS, with a certificate of a new CA.
    bool tls = false;
    std::filesystem::path definitions;
    std::filesystem::path config_file;
    /// These configuration keys override the profile and the file.
    std::vector<std::pair<std::string, std::string>> set;
    /// The form is "HOST" or "HOST:PORT". If it is empty, everything listens on loopback.
    std::string listen;
    TestPortRange ports;
    /// If it is set, the URLs name this host instead of the address in `listen`.
    std::string public_host;
    /// If it is empty, the token is random.
    std::string token;
    /// This limits the memory of the record. 0 stands for the default.
    std::size_t record_bytes = 0;
    /// See ApplicationOptions::is_embedded.
    bool is_embedded = false;
};

/// Checks the settings other than configuration keys, and returns the address of the kit's own
/// HTTP server. All other listeners use its host.
[[nodiscard]] Result<ListenAddress> check_test_settings(const TestSettings& settings);

[[nodiscard]] std::string random_test_token();
/// The time that it takes does not depend on where the texts differ. `token` must not be empty.
[[nodiscard]] bool is_same_token(std::string_view given, std::string_view token);

/// `config` is that of any node.
[[nodiscard]] testkit::Profile test_profile(const TestSettings& settings, const Config& config);

/// The nodes of a test cluster find each other on loopback. A single node has no ports here.
struct TestPeers {
    std::vector<std::uint16_t> ports;
    std::string secret;
};

/// Returns the configuration of one node. It has no data directory, and no peers but `peers`.
[[nodiscard]] Result<Config> test_node_config(
    const TestSettings& settings, const std::string& host, unsigned node, const TestPeers& peers);

/// Returns the addresses of all listeners for clients.
[[nodiscard]] std::vector<ListenAddress*> client_addresses(Config& config);

}  // namespace lvt::broker
