// The backend `internal` checks passwords against the hashes of the broker's own users.
#pragma once

#include "broker/auth/authenticator.h"

namespace lvt::broker {

/// Returns a user's password hash, or null if there is no such user.
using FindHash = std::function<const Bytes*(ByteView user)>;

/// A slow hash is verified through `run_aside`. The backend then keeps a fast hash of the right
/// password in memory, so that it decides that user's later logins at once.
std::shared_ptr<LoginBackend> internal_backend(
    FindHash find_hash, RunAside run_aside = run_at_once);

}  // namespace lvt::broker
