// What the core knows about leveret::Client inside the broker's process.
#pragma once

#include "protocol/base/bytes.h"

namespace lvt::broker {

/// This is LoginRequest::local of such a client. A commit of it that a full queue would refuse is
/// rolled back instead, and answered with tx.rollback-ok.
inline constexpr ByteView kInProcessAddress = "in-process:0";

/// With this client property, the same happens if no queue gets a mandatory message.
inline constexpr ByteView kUnroutableFailsCommit = "unroutable_fails_commit";

}  // namespace lvt::broker
