// A Feature describes one optional part of the broker, such as a protocol, to all that must know of
// it: the configuration, `leveret ctl`, the metrics, the test kit and the node. These name no feature.
// broker/app/feature_list.cc lists them, and docs/internals/extending.md shows how to add one.
#pragma once

#include "broker/config/config.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

// A descriptor only passes these types of higher layers on.
struct ApplicationOptions;

struct CtlVerb;
struct Endpoint;
struct KeyRule;
struct NodeContext;
class Service;

struct BuiltInPlugin {
    std::string_view name;
    /// RabbitMQ enables this plugin implicitly with it. It may be empty.
    std::string_view dependency = {};
    /// It is not enabled by default, because it opens a port or needs settings.
    bool opens_port = false;
};

/// Maps the prefix of an Erlang term to that of its key. The longest matching prefix is replaced,
/// and the rest of the name stays.
struct RenamedTerm {
    std::string_view term;
    std::string_view key;
};

/// The default ports of a protocol for clients.
struct DefaultPorts {
    std::uint16_t plain = 0;
    std::uint16_t web = 0;
};

/// Each function may be null.
struct Feature {
    /// Its keys start with this word. For a protocol it is also ProtocolTraits::family.
    std::string_view name;
    /// Messages call it this, as in "this broker has no SQS API".
    std::string_view title;
    /// This CMake option builds it. Its keys are known in every build, so that a missing feature
    /// can be reported.
    std::string_view option = {};
    std::span<const BuiltInPlugin> plugins = {};

    /// A protocol gets the keys NAME.listeners.* and web_NAME.*, an entry in Config::protocols, and
    /// its name in health checks, metrics and the test kit.
    std::optional<DefaultPorts> protocol = std::nullopt;
    /// The feature gets the keys NAME.tcp.* and NAME.ssl.*, and an entry in Config::http_ports.
    bool has_http_ports = false;
    std::span<const KeyRule> (*key_rules)() = nullptr;
    std::span<const RenamedTerm> terms = {};
    /// It reads these keys itself, without a KeyRule. A word `$` stands for any word.
    std::span<const std::string_view> own_keys = {};
    /// Checks its keys together, and returns the defaults that `leveret config` shows.
    Result<std::vector<Setting>> (*finish_config)(const Config& config) = nullptr;
    /// Prepares what its service needs from the finished configuration, and adds its warnings.
    Result<void> (*compile_config)(Config& config) = nullptr;
    /// Returns why an import must not store the JSON `value` in this parameter, or an empty string.
    /// It is called for the parameters of all components.
    std::string (*fault_in_parameter)(
        std::string_view component, std::string_view name, std::string_view value) = nullptr;
    /// Adapts the configuration to a test broker. Other machines can reach one that `is_exposed`.
    void (*adapt_to_tests)(Config& config, bool is_exposed) = nullptr;

    /// These are its verbs of `leveret ctl`, and the routes below /api/ctl that every node has for them.
    std::span<const CtlVerb> (*verbs)() = nullptr;
    std::vector<std::span<const Endpoint>> (*socket_routes)() = nullptr;
    /// The HTTP API serves these on a node that has the service.
    std::vector<std::span<const Endpoint>> (*routes)() = nullptr;

    /// Without this function, every node has the service.
    bool (*is_wanted)(const ApplicationOptions& options) = nullptr;
    std::unique_ptr<Service> (*make_service)(NodeContext& node) = nullptr;
    /// The service calls CoreThread::add_inner_lane() this often.
    std::size_t inner_lanes = 0;
};

/// Sets the features of this process. It must be called once, before features(). The descriptors
/// must never be destroyed.
void install_features(std::vector<const Feature*> list);
/// Returns them in the order in which their services start.
[[nodiscard]] std::span<const Feature* const> features();
/// Returns null unless a feature of this name is a protocol.
[[nodiscard]] const Feature* find_protocol(std::string_view name);
/// Returns "NAME/ssl" for "NAMEs" if NAME is such a protocol, and otherwise the name itself.
[[nodiscard]] std::string listener_name_of(std::string_view asked);

/// Returns false if the CMake option is off.
[[nodiscard]] bool is_built(std::string_view option);
/// Returns a sentence that says that the build lacks the feature with this option.
[[nodiscard]] std::string missing_part(std::string_view option);
/// Returns an addition to the error about `key` if missing discovery may explain it, or nothing.
[[nodiscard]] std::string discovery_hint(std::string_view key);

/// A port that the broker will open, and the key that configures it.
struct ConfiguredPort {
    std::string key;
    ListenAddress address;
};
[[nodiscard]] std::vector<ConfiguredPort> ports_of(const Feature& feature, const Config& config);
/// Fails, and names the key, if the configuration has a port for a feature that the build lacks.
[[nodiscard]] Result<void> check_features(const Config& config);

}  // namespace lvt::broker
