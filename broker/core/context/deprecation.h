// Checks and records the use of features that RabbitMQ 4.3 refuses.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

/// Records the use, and returns whether the configuration permits it. The broker's own sessions,
/// such as those of the HTTP API, are exempt.
[[nodiscard]] bool use_deprecated(
    CoreContext& core, const SessionState& session, DeprecatedFeature feature, ByteView resource);

/// Returns the error that closes the connection of a client that uses a denied feature.
[[nodiscard]] amqp::AmqpError deprecated_feature_denied(DeprecatedFeature feature);

}  // namespace lvt::broker
