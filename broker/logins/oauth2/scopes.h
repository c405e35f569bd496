// Turns the scopes of a token into tags and permissions.
#pragma once

#include "broker/auth/permissions.h"
#include "broker/logins/oauth2/oauth2_settings.h"

#include <boost/json/object.hpp>

namespace lvt::broker {

/// Ignores scopes that it does not understand. It fails if they would take too much memory.
[[nodiscard]] Result<Rights> rights_of_claims(
    const ResourceServer& server, const boost::json::object& claims);

/// Returns the strings of a list, or the words of a string. `value` may be null.
[[nodiscard]] std::vector<ByteView> words_of_claim(const boost::json::value* value);

}  // namespace lvt::broker
