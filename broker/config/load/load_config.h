// Finds the sources of a configuration, loads them, and prints the result.
#pragma once

#include "broker/config/config.h"

#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace lvt::broker {

struct CheckedConfig {
    /// If there are faults, it lacks their settings, and must not be used for a start.
    Config config;
    /// Each is one printable line that names the file, line and key.
    std::vector<std::string> faults;
};

/// Reads and checks all sources. After a fault, the process exits with kConfigExitCode.
[[nodiscard]] CheckedConfig check_config(const ConfigSources& sources);
/// Works like check_config(), and returns the faults as the lines of an `invalid` error.
[[nodiscard]] Result<Config> load_config(const ConfigSources& sources);

/// If the error's text begins with a key, this puts the file and line or the variable before it.
/// For a key that is missing, it names the source of a related one.
[[nodiscard]] Error with_source(Error error, std::span<const Setting> settings);

/// Returns this process's environment, machine and files. The files are the first of:
/// - `file`, which comes from --config;
/// - those named by RABBITMQ_CONFIG_FILE and RABBITMQ_CONFIG_FILES, which have RabbitMQ's defaults
///   in the image (image.h);
/// - /etc/leveret/leveret.conf and /etc/leveret/conf.d/*.conf, if they exist.
/// Besides, advanced.config is read: the one that RABBITMQ_ADVANCED_CONFIG_FILE names, or else the
/// image's, or else the one beside the main file.
/// It runs rabbitmq-env.conf first, and gives this process the umask that the file sets.
[[nodiscard]] ConfigSources process_sources(const std::optional<std::filesystem::path>& file);
/// Works like process_sources(), with another environment and below another root.
[[nodiscard]] ConfigSources find_sources(
    std::map<std::string, std::string> environment,
    const std::optional<std::filesystem::path>& file, const std::filesystem::path& root);

/// Returns the data directory that the broker and `leveret ctl` use by default, the first of:
/// - the one that the environment names;
/// - in the image, the volume for RabbitMQ's data, or /var/lib/rabbitmq/leveret;
/// - /var/lib/rabbitmq, if it exists and holds no data of RabbitMQ;
/// - /var/lib/leveret.
[[nodiscard]] std::filesystem::path default_data_dir(
    const std::map<std::string, std::string>& environment);

/// Returns the output of `leveret config`: lines of "key = value    # source", or a JSON array of
/// objects with a key, a value and a source.
[[nodiscard]] std::string format_settings(const Config& config, bool json);

}  // namespace lvt::broker
