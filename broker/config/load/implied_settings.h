// Completes the settings that no source names, but that follow from others or from the machine.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/access_checks.h"
#include "broker/config/load/plugins.h"

#include <map>
#include <string>

namespace lvt::broker {

/// Returns whether a node that has only a secret listens for peers, as a RabbitMQ node with a
/// cookie does, so that `join_cluster` works. The data of a standalone broker stays standalone.
[[nodiscard]] bool implies_cluster_listener(const Config& config);

/// Completes what deployment tools bring along: the definitions, the plugins and the cluster size.
/// Returns the enabled plugins.
[[nodiscard]] PluginNames finish_deployment(
    Draft& draft, const SettingMap& settings, const ConfigSources& sources, Faults& faults);

/// Adds the values in force for keys that no source has set, so that `leveret config` is complete.
/// It must run last, because the checks of the other keys look at which ones are present.
void add_values_in_force(
    const Draft& draft, const std::map<std::string, std::string>& environment,
    SettingMap& settings);

}  // namespace lvt::broker
