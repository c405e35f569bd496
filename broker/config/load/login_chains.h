// Resolves the auth_backends.* keys into LoginConfig, after all sources are read.
#pragma once

#include "broker/config/load/access_checks.h"

namespace lvt::broker {

/// An entry whose backend this broker lacks is left out with a warning if its chain has an entry
/// for internal users. Otherwise it fails with `invalid`. It also warns of unused settings.
[[nodiscard]] Result<void> resolve_login_chains(Draft& draft, const SettingMap& settings);

/// Returns the value of a backend's key as a listing of the settings may show it.
[[nodiscard]] std::string shown_login_value(const Assignment& given);

}  // namespace lvt::broker
