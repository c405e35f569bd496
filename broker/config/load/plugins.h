// Lists which of RabbitMQ's plugins are built into the broker, and accesses the file
// `enabled_plugins`, in which deployment tools record the ones that they want. Only the names
// of STOMP and MQTT have an effect: they open the ports of these protocols.
#pragma once

#include "broker/config/feature.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>

namespace lvt::broker {

using PluginNames = std::set<std::string, std::less<>>;

/// Returns the plugins sorted by name.
[[nodiscard]] std::span<const BuiltInPlugin> built_in_plugins();
[[nodiscard]] const BuiltInPlugin* find_built_in_plugin(std::string_view name);
/// Returns what users of the plugin will miss, or an empty string if the broker does its work.
[[nodiscard]] std::string missing_without(std::string_view plugin);

/// Returns RABBITMQ_ENABLED_PLUGINS_FILE, else the image's file, else one in `data_dir`.
[[nodiscard]] std::filesystem::path enabled_plugins_file(
    const std::map<std::string, std::string>& environment, const std::filesystem::path& data_dir);
/// Reads the Erlang list in the file. Without a file, all built-in plugins count as enabled that
/// open no port.
[[nodiscard]] Result<PluginNames> read_enabled_plugins(const std::filesystem::path& file);
[[nodiscard]] Result<void> write_enabled_plugins(
    const std::filesystem::path& file, const PluginNames& plugins);

}  // namespace lvt::broker
