// Applies the result of connection.update-secret to an open connection.
#pragma once

#include "broker/auth/principal.h"
#include "protocol/base/bytes.h"

namespace lvt::broker {

struct CoreContext;
struct SessionState;
class Sessions;

/// Returns why the session cannot continue with this result, or an empty string.
Bytes renewal_refusal(
    const CoreContext& core, const SessionState& session, const LoginResult& result);

/// Makes new rights of the session take effect at once. It forgets the permissions that its
/// channels have cached, and closes each channel with a consumer that has lost its permission.
void enforce_new_rights(CoreContext& core, Sessions& sessions, SessionState& session);

}  // namespace lvt::broker
