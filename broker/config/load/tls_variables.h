// RABBITMQ_SSL_* and RABBITMQ_MANAGEMENT_SSL_* of RabbitMQ's image: where one of them asks for TLS, nothing is open without it.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "protocol/base/result.h"

#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

struct TlsVariables {
    /// Listeners and ssl_options.*.
    std::vector<Assignment> amqp;
    /// management.ssl.*, for a broker that serves the HTTP API. The certificate may be AMQP's.
    std::vector<Assignment> http;
    /// A variable speaks of the HTTP API: it is to be served.
    bool http_is_named = false;
};

/// invalid where a certificate is missing beside what was said of it.
[[nodiscard]] Result<TlsVariables> read_tls_variables(
    const std::map<std::string, std::string>& environment);

}  // namespace lvt::broker
