// The backend `ldap`: a bind checks the password, and queries decide tags and permissions.
#pragma once

#include "broker/logins/setting_reader.h"
#include "broker/logins/user_service.h"

namespace lvt::broker {

/// Reads auth_ldap.*. It fails with `invalid`, and names the key.
[[nodiscard]] Result<UserService> make_ldap_user_service(const SettingSource& source);

}  // namespace lvt::broker
