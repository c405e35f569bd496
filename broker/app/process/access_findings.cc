#include "broker/app/process/access_findings.h"

#include "broker/auth/password_hash.h"
#include "broker/auth/public_password.h"
#include "broker/config/values.h"
#include "broker/ctl/control_client.h"
#include "broker/sqs/feature.h"
#include "protocol/base/json_fields.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

using AccessWarnings = std::vector<std::string>;

/// What a broker that runs on the data directory reports. Without one, it has no definitions.
struct RunningBroker {
    json::object definitions;

    /// Returns the objects in a list of the definitions.
    std::vector<json::object> all(std::string_view list) const {
        std::vector<json::object> rows;
        for (const json::value& row : array_field(definitions, list))
            if (row.is_object()) rows.push_back(row.get_object());
        return rows;
    }
};

RunningBroker ask_running_broker(const Config& config) {
    constexpr Milliseconds kTimeout{30'000};
    if (config.data_dir.empty()) return {};
    Result<ControlClient> client =
        ControlClient::connect(config.data_dir, config.management.path_prefix);
    if (client.has_error()) return {};
    const auto reply = client->ask("GET /definitions", {}, kTimeout);
    if (reply.has_error() || !reply->is_object()) return {};
    return {reply->get_object()};
}

void examine_backends(const LoginConfig& logins, AccessWarnings& out) {
    const auto has = [&](std::string_view prefix) {
        const auto found = logins.settings.lower_bound(prefix);
        return found != logins.settings.end() && found->first.starts_with(prefix);
    };
    const auto is_on = [&](std::string_view key) {
        const auto found = logins.settings.find(key);
        bool on = false;
        return found != logins.settings.end() && parse_boolean(found->second.value, on).empty() &&
               on;
    };
    if (logins.uses("http") && !has("auth_http.http_method"))
        out.emplace_back(
            "auth_http.http_method is not set, so the service must accept POST. Set it to post, or "
            "to get, which puts passwords into URLs");
    if (logins.uses("ldap") && (is_on("auth_ldap.use_ssl") || is_on("auth_ldap.use_starttls")) &&
        !has("auth_ldap.ssl_options.versions."))
        out.emplace_back(
            "auth_ldap.ssl_options.versions is not set, so the directory must offer TLS 1.2 or "
            "later. List the versions that it needs");
}

bool has_public_password(const DefaultUser& user, const RunningBroker& running) {
    if (running.definitions.empty()) return user.password == kPublicPassword;
    return std::ranges::any_of(running.all("users"), [&](const json::object& one) {
        return string_field(one, "name") == user.name &&
               verify_password(kPublicPassword, string_field(one, "password_hash"));
    });
}

void examine_sqs_clients(const Config& config, const RunningBroker& running, AccessWarnings& out) {
    const auto ports = config.http_ports.find("sqs");
    const auto& sqs = config.of<SqsConfig>();
    if (ports == config.http_ports.end() || !ports->second.is_served() || sqs.keys_only) return;
    if (!sqs.accepts_any_key &&
        !(takes_internal_passwords(config) && has_public_password(config.default_user, running)))
        out.push_back(
            fmt::format(
                "local SQS clients need an access key and its secret, because user '{}' cannot log "
                "in "
                "with the password guest. Use 'leveret ctl add_sqs_key', and set sqs.keys_only = "
                "true "
                "to confirm it",
                config.default_user.name));
}

}  // namespace

std::vector<std::string> examine_access(const Config& config) {
    const RunningBroker running = ask_running_broker(config);
    AccessWarnings warnings;
    examine_backends(config.logins, warnings);
    examine_sqs_clients(config, running, warnings);
    return warnings;
}

}  // namespace lvt::broker
