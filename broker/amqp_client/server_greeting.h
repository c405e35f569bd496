// Reads the product and version that an AMQP server announces before login.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <cstdint>

namespace lvt::broker {

/// Returns a string such as "RabbitMQ 3.6.6" for the server on this port of 127.0.0.1. Fails if
/// there is no AMQP 0-9-1 reply within two seconds.
[[nodiscard]] Result<Bytes> server_greeting(std::uint16_t port);

}  // namespace lvt::broker
