// Runs a client on a thread of its own, and connects it through AmqpEndpoint.
#pragma once

#include "broker/client/transport.h"

namespace lvt::api {

/// Fails if a URL is invalid.
Result<std::unique_ptr<Host>> make_network_host(
    const std::vector<std::string>& urls, const leveret::ClientOptions& options);

}  // namespace lvt::api
