// Describes Amazon SQS's API to the rest of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

/// The API serves the queues of one virtual host. Its ports are in Config::http_ports.
struct SqsConfig {
    std::string vhost = "/";
    /// Clients on the same machine need a key too.
    bool keys_only = false;
    /// Clients on other machines may use any key, and then act as the default user.
    bool accepts_any_key = false;
    /// A request creates the queue that it names, if that is missing.
    bool creates_queues = false;
};

extern const Feature kSqsFeature;
std::unique_ptr<Service> make_sqs_server(NodeContext& node);
std::vector<std::span<const Endpoint>> sqs_socket_routes();
std::string fault_in_sqs_parameter(
    std::string_view component, std::string_view name, std::string_view value);

}  // namespace lvt::broker
