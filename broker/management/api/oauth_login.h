// Turns the keys management.oauth_* into what the web page needs for its OAuth 2 login.
#pragma once

#include "broker/config/login_config.h"

#include <string>
#include <vector>

namespace lvt::broker {

struct OAuthLogin {
    /// See ApiOptions::oauth_login and ApiOptions::oauth_sources.
    std::string json;
    std::string sources;
    /// Each line names a key that has no effect, or one that is missing.
    std::vector<std::string> warnings;
};

/// If the settings are incomplete, the page has no such login, and a warning says why.
[[nodiscard]] OAuthLogin oauth_login_of(const LoginConfig& config);

}  // namespace lvt::broker
