// Lists the parts that a build can leave out, with their keys, plugin names and ports. The
// configuration is read before a node has services, and also by commands that start no node.
#pragma once

#include "broker/config/config.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct KeyRule;

struct BuiltInPlugin {
    std::string_view name;
    /// RabbitMQ enables this plugin implicitly with it. It may be empty.
    std::string_view dependency = {};
    /// It is not enabled by default, because it opens a port or needs settings.
    bool opens_port = false;
};

/// A port that the broker will open, and the key that configures it.
struct ConfiguredPort {
    std::string key;
    ListenAddress address;
};

struct OptionalPart {
    /// This CMake option builds the part.
    std::string_view option;
    /// Completes the sentence "this broker has no ...".
    std::string_view what;
    std::span<const BuiltInPlugin> plugins = {};
    /// The keys are known in every build, so that a missing part can be reported. It may be null.
    std::span<const KeyRule> (*key_rules)() = nullptr;
    /// A configuration asks for the part if it has a port for it. It may be null.
    std::vector<ConfiguredPort> (*ports)(const Config& config) = nullptr;

    bool is_built() const;
};

[[nodiscard]] std::span<const OptionalPart> optional_parts();
/// Returns a sentence that says that the build lacks the part with this option.
[[nodiscard]] std::string missing_part(std::string_view option);
/// Returns an addition to the error about `key` if missing discovery may explain it, or nothing.
[[nodiscard]] std::string discovery_hint(std::string_view key);
/// Fails, and names the key, if the configuration asks for a part that the build lacks.
[[nodiscard]] Result<void> check_optional_parts(const Config& config);

// Each of these is defined in a file of its name.
[[nodiscard]] std::span<const KeyRule> management_key_rules();
[[nodiscard]] std::span<const KeyRule> prometheus_key_rules();
[[nodiscard]] std::span<const KeyRule> sqs_key_rules();
[[nodiscard]] std::span<const KeyRule> stomp_key_rules();
[[nodiscard]] std::span<const KeyRule> mqtt_key_rules();

}  // namespace lvt::broker
