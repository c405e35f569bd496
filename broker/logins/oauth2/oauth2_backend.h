// The login backend `oauth2`: the password is a JSON web token, and its scopes are the rights.
#pragma once

#include "broker/auth/authenticator.h"
#include "broker/logins/backend_context.h"

namespace lvt::broker {

[[nodiscard]] Result<std::shared_ptr<LoginBackend>> make_oauth2_backend(BackendContext& context);

}  // namespace lvt::broker
