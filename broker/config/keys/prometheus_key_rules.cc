// The keys of the metrics' listener.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

#include <limits>

namespace lvt::broker {
namespace {

constexpr std::size_t kUrlPathMax = 1024;

const KeyRule kPrometheusKeyRules[] = {
    {"prometheus.enabled",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.prometheus_enabled.emplace());
     }},
    {"prometheus.tcp.listener",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         if (value == "none") {
             d.prometheus_port.reset();
             return Expected{};
         }
         ListenAddress parsed;
         Expected expected = parse_listen_address(value, parsed);
         if (!expected.empty()) return "none, or " + expected;
         d.prometheus_ip = parsed.host;
         d.prometheus_port = parsed.port;
         return Expected{};
     }},
    {"prometheus.authentication.enabled",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.prometheus.login);
     }},
    {"prometheus.tcp.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         std::int64_t port = 0;
         Expected expected =
             parse_integer(value, 0, std::numeric_limits<std::uint16_t>::max(), port);
         if (expected.empty()) d.prometheus_port = static_cast<std::uint16_t>(port);
         return expected;
     }},
    {"prometheus.tcp.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.prometheus_ip);
     }},
    {"prometheus.ssl.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_port(value, d.prometheus_tls_port);
     }},
    {"prometheus.ssl.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.prometheus_tls_ip);
     }},
    {"prometheus.tcp.max_connections",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_count_limit(value, d.config.prometheus.connections_max);
     }},
    {"prometheus.ssl.max_connections",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_count_limit(value, d.config.prometheus.tls_connections_max);
     }},
    {"prometheus.path",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         if (!value.starts_with('/') || value.size() > kUrlPathMax ||
             value.find_first_of(" ?#%") != std::string::npos)
             return Expected{"a path that begins with a slash"};
         std::string& path = d.config.prometheus.path = value;
         while (path.ends_with('/')) path.pop_back();
         return Expected{};
     }},
    {"prometheus.return_per_object_metrics",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.prometheus.per_object);
     }},
};

}  // namespace

std::span<const KeyRule> prometheus_key_rules() { return kPrometheusKeyRules; }

}  // namespace lvt::broker
