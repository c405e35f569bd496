// What an AmqpEndpoint says about itself when it logs in.
#pragma once

#include "broker/amqp_client/link_uri.h"
#include "protocol/amqp/method.h"

namespace lvt::broker {

/// The broker lists the connection under `name`.
[[nodiscard]] amqp::ConnectionStartOk login_of(const LinkUri& uri, ByteView name);

}  // namespace lvt::broker
