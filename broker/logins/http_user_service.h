// The backend `http`: a web service answers `allow` or `deny` to four kinds of requests.
#pragma once

#include "broker/logins/setting_reader.h"
#include "broker/logins/user_service.h"
#include "broker/logins/web_client.h"

namespace lvt::broker {

/// Reads auth_http.*. It fails with `invalid`, and names the key.
[[nodiscard]] Result<UserService> make_http_user_service(const SettingSource& source);

/// Interprets a response. `claimed` is the login that it answers, or null for a permission.
[[nodiscard]] ServiceReply read_http_verdict(const WebAnswer& answer, const Account* claimed);

}  // namespace lvt::broker
