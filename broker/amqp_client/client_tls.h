// Sets up the client's side of TLS.
#pragma once

#include "broker/amqp_client/amqp_url.h"
#include "broker/net/tls/tls_stream.h"

namespace lvt::broker {

/// Returns a stream with the URL's certificates and checks, before its handshake. The socket must
/// outlive it.
[[nodiscard]] Result<std::unique_ptr<TlsStream>> make_client_tls(const AmqpUrl& url, int socket);

}  // namespace lvt::broker
