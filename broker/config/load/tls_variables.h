// Reads the variables RABBITMQ_SSL_* and RABBITMQ_MANAGEMENT_SSL_* of RabbitMQ's image. If one of
// them asks for TLS, it replaces the plain listener.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "protocol/base/result.h"

#include <map>
#include <string>
#include <vector>

namespace lvt::broker {

struct TlsVariables {
    /// These set the listeners and ssl_options.*.
    std::vector<Assignment> amqp;
    /// These set management.ssl.* if the HTTP API is enabled. The certificate may be AMQP's.
    std::vector<Assignment> http;
    /// A variable refers to the HTTP API, which enables it.
    bool http_is_named = false;
};

/// Fails with `invalid` if a variable asks for TLS and no certificate is named.
[[nodiscard]] Result<TlsVariables> read_tls_variables(
    const std::map<std::string, std::string>& environment);

}  // namespace lvt::broker
