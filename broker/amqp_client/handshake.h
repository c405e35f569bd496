// These are a client's answers during AMQP's handshake, whatever its socket is.
#pragma once

#include "broker/amqp_client/link_uri.h"
#include "protocol/amqp/method.h"

namespace lvt::broker {

/// A client accepts frames up to this size.
inline constexpr std::uint32_t kClientFrameMax = 128 * 1024;

/// The broker lists the connection under `name`.
[[nodiscard]] amqp::ConnectionStartOk login_of(
    const LinkUri& uri, ByteView name, bool handles_cancel);
/// Returns the lower of the broker's limits and the URI's.
[[nodiscard]] amqp::ConnectionTuneOk tuning_of(
    const LinkUri& uri, const amqp::ConnectionTune& offer);

}  // namespace lvt::broker
