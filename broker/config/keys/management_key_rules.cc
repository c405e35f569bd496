// The keys of the HTTP API.
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"

#include <algorithm>
#include <limits>

namespace lvt::broker {
namespace {

constexpr std::size_t kTextMax = 1024;

/// With one slash at its beginning and none at its end.
Expected take_prefix(const std::string& value, std::string& out) {
    if (value.size() > kTextMax || value.find_first_of(" ?#%") != std::string::npos)
        return "a path";
    out = value;
    while (out.ends_with('/')) out.pop_back();
    if (!out.empty() && !out.starts_with('/')) out.insert(0, "/");
    return {};
}

template <class T>
Expected take_number(const std::string& value, std::int64_t max, T& out) {
    std::int64_t number = 0;
    Expected expected = parse_integer(value, 0, max, number);
    if (expected.empty()) out = static_cast<T>(number);
    return expected;
}

Expected take_header(const std::string& value, const char* header, Draft& draft) {
    const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' '; };
    if (std::ranges::any_of(value, is_control)) return "one line of text";
    return take_text(value, kPathMax, draft.config.management.headers[header]);
}

const KeyRule kManagementKeyRules[] = {
    {"management.enabled",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.management_enabled.emplace());
     }},
    {"management.tcp",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         Expected expected = take_none(value);
         if (expected.empty()) d.management_port.reset();
         return expected;
     }},
    {"management.listener.ssl",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.management_listener_tls);
     }},
    {"management.disable_basic_auth",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.management.no_passwords);
     }},
    {"management.restrictions.operator_policy_changes.disabled",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.management.operator_policies_fixed);
     }},
    {"management.restrictions.quorum_queue_replica_operations.disabled",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_boolean(value, d.config.management.replicas_fixed);
     }},
    {"management.csp.policy",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "content-security-policy", d);
     }},
    {"management.hsts.policy",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "strict-transport-security", d);
     }},
    {"management.headers.content_type_options",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "x-content-type-options", d);
     }},
    {"management.headers.frame_options",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "x-frame-options", d);
     }},
    {"management.headers.xss_protection",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "x-xss-protection", d);
     }},
    {"management.headers.referrer_policy",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_header(value, "referrer-policy", d);
     }},
    {"management.polling_consumer.max_messages",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_count_limit(value, d.config.management.get_messages_max);
     }},
    {"management.polling_consumer.max_payload_bytes",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_size_limit(value, d.config.management.get_bytes_max);
     }},
    {"management.tcp.max_connections",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_count_limit(value, d.config.management.connections_max);
     }},
    {"management.ssl.max_connections",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_count_limit(value, d.config.management.tls_connections_max);
     }},
    {"management.tcp.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_port(value, d.management_port);
     }},
    {"management.tcp.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.management_ip);
     }},
    {"management.ssl.port",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_port(value, d.management_tls_port);
     }},
    {"management.ssl.ip",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.management_tls_ip);
     }},
    {"management.path_prefix",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_prefix(value, d.config.management.path_prefix);
     }},
    {"management.cors.allow_origins.$",
     nullptr,
     [](Draft& d, const std::string& name, const std::string& value) {
         if (value.size() > kTextMax) return Expected{"an origin"};
         d.cors_origins[name] = value;
         return Expected{};
     }},
    {"management.cors.max_age",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_number(value, 1'000'000'000, d.config.management.cors_max_age_s);
     }},
    {"management.http.max_body_size",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return parse_byte_size(
             value, 1024, std::uint64_t{1} << 32, d.config.management.body_bytes_max);
     }},
};

}  // namespace

std::span<const KeyRule> management_key_rules() { return kManagementKeyRules; }

}  // namespace lvt::broker
