// The keys of SQS's API.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/optional_parts.h"
#include "broker/config/keys/takers.h"

namespace lvt::broker {
namespace {

const KeyRule kSqsKeyRules[] = {
    {"sqs.tcp.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_port(value, d.sqs_port);
     }},
    {"sqs.tcp.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.sqs_ip);
     }},
    {"sqs.ssl.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_port(value, d.sqs_tls_port);
     }},
    {"sqs.ssl.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.sqs_tls_ip);
     }},
    {"sqs.vhost",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_text(value, kNameMax, d.config.sqs.vhost);
     }},
    {"sqs.auto_create_queues",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.sqs.creates_queues);
     }},
    {"sqs.accept_any_key",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.sqs.accepts_any_key);
     }},
    {"sqs.keys_only",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.sqs.keys_only);
     }},
};

}  // namespace

std::span<const KeyRule> sqs_key_rules() { return kSqsKeyRules; }

}  // namespace lvt::broker
