// Checks the access-related keys together, after all sources are read. A key that restricts access
// is either obeyed, or the broker does not start.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/environment.h"
#include "protocol/base/result.h"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Holds every key that has a value.
using SettingMap = std::map<std::string, Setting>;

/// Takes the result of a check of several keys. An error has one line per fault.
using ReportCheck = std::function<void(const Result<void>& result)>;

/// Returns the source of the key, or else of the first key with that prefix. The result is empty if
/// none is set.
[[nodiscard]] std::string source_of(const SettingMap& settings, const std::string& key);

/// Returns the assignments that restrict the HTTP API to TLS. There are some only if the
/// environment names certificates, and it or the files (`given`) enable the API.
[[nodiscard]] std::vector<Assignment> management_over_tls(
    const std::vector<Assignment>& given, const EnvironmentSettings& environment);

/// Completes the rule for passwords, and warns of an empty default_pass.
void finish_passwords(Draft& draft, const SettingMap& settings);

/// Fails if an empty variable leaves the default user with the name or the password `guest`.
/// Compose and Kubernetes turn an unset variable into an empty one.
[[nodiscard]] Result<void> check_default_user(
    const Config& config, const SettingMap& settings,
    const std::map<std::string, std::string>& environment);

/// Returns the cluster.listener that distribution.listener.interface implies, if any. Fails if the
/// variable `encrypted_by` asks for encrypted links and they are not configured.
[[nodiscard]] Result<std::optional<Assignment>> links_listener(
    const Draft& draft, const SettingMap& settings, const std::string& encrypted_by);

/// Returns the TLS settings of the links between nodes. They default to those of `clients`, and
/// cluster.tls.* overrides them. Fails with `invalid` if a key is missing or has no effect.
[[nodiscard]] Result<LinkTlsConfig> finish_link_tls(
    Draft& draft, const SettingMap& settings, const TlsConfig& clients);

/// Completes the HTTP API's ports and TLS settings.
void finish_management(Draft& draft, const SettingMap& settings, bool ephemeral);
/// Sets the listeners of the metrics. It fails if the TLS keys do not fit together.
[[nodiscard]] Result<void> finish_prometheus(
    Draft& draft, const SettingMap& settings, bool ephemeral);
/// Completes the features and their HTTP ports.
void finish_features(Draft& draft, SettingMap& settings, bool ephemeral, const ReportCheck& report);

}  // namespace lvt::broker
