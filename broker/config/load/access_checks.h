// What the keys about access come to together, once all are read: a key that keeps somebody out is obeyed, or the start is refused.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/environment.h"
#include "protocol/base/result.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// Every key that has a value.
using SettingMap = std::map<std::string, Setting>;

/// Where a key, or else the first one that begins with it, was set; empty: it was not.
[[nodiscard]] std::string source_of(const SettingMap& settings, const std::string& key);

/// Where the environment names certificates, an HTTP API that `given` (the files) asks for is served over TLS alone: what is to be assigned.
[[nodiscard]] std::vector<Assignment> management_over_tls(
    const std::vector<Assignment>& given, const EnvironmentSettings& environment);

/// Users are those of the broker itself: nobody gets in by another way than the files name. Adds warnings.
[[nodiscard]] Result<void> check_logins(Draft& draft, const SettingMap& settings);

/// Where peers connect, by distribution.listener.interface; and links that are to be encrypted must be. `encrypted_by`: the variable that says so.
[[nodiscard]] Result<std::optional<Assignment>> links_listener(
    const Draft& draft, const SettingMap& settings, const std::string& encrypted_by);

/// How links between nodes are encrypted: with what `clients` are shown, but for what cluster.tls.* says. invalid: a key is missing or has no effect.
[[nodiscard]] Result<LinkTlsConfig> finish_link_tls(
    Draft& draft, const SettingMap& settings, const TlsConfig& clients);

/// The HTTP API's listeners and what they want of their clients.
void finish_management(Draft& draft, const SettingMap& settings, bool ephemeral);
/// Sets the listeners of the metrics. It fails if the TLS keys do not fit together.
[[nodiscard]] Result<void> finish_prometheus(Draft& draft, bool ephemeral);
/// Those of SQS's API. invalid: a key is missing or has no effect.
[[nodiscard]] Result<void> finish_sqs(Draft& draft, const SettingMap& settings, bool ephemeral);

}  // namespace lvt::broker
