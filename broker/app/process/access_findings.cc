#include "broker/app/process/access_findings.h"

#include "broker/auth/password_hash.h"
#include "broker/auth/public_password.h"
#include "broker/config/values.h"
#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/ctl/control_client.h"
#include "broker/sqs/feature.h"
#include "protocol/base/json_fields.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

using AccessWarnings = std::vector<std::string>;

/// What a broker that runs on the data directory reports. Without one, it has no definitions.
struct RunningBroker {
    json::object definitions;
    /// It has another version, so the rules of this one have never applied to its clients.
    bool is_lenient = false;

    /// Returns the objects in a list of the definitions.
    std::vector<json::object> all(std::string_view list) const {
        std::vector<json::object> rows;
        for (const json::value& row : array_field(definitions, list))
            if (row.is_object()) rows.push_back(row.get_object());
        return rows;
    }
};

RunningBroker ask_running_broker(const Config& config, bool is_upgrade) {
    constexpr Milliseconds kTimeout{30'000};
    if (config.data_dir.empty()) return {};
    Result<ControlClient> client =
        ControlClient::connect(config.data_dir, config.management.path_prefix);
    if (client.has_error()) return {};
    const auto reply = client->ask("GET /definitions", {}, kTimeout);
    if (reply.has_error() || !reply->is_object()) return {{}, is_upgrade};
    return {reply->get_object(), is_upgrade};
}

void examine_backends(
    const LoginConfig& logins, const RunningBroker& running, AccessWarnings& out) {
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
    if (logins.uses("oauth2") && running.is_lenient)
        out.emplace_back(
            "oauth2: a connection will end with the key of its token: when the key's file changes, "
            "when the provider withdraws it, or after an outage of auth_cache.outage_grace");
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
    const auto is_key = [](const json::object& parameter) {
        return string_field(parameter, "component") == kAccessKeyComponent;
    };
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
    else if (running.is_lenient && std::ranges::any_of(running.all("parameters"), is_key))
        out.emplace_back("a local SQS client that names an access key will need that key's secret");
}

/// An earlier version does not report the authors of links, so this names all candidates.
void examine_links(const Config& config, const RunningBroker& running, AccessWarnings& out) {
    std::vector<std::string> authors;
    for (const json::object& user : running.all("users")) {
        const json::array& tags = array_field(user, "tags");
        if (std::ranges::contains(tags, "policymaker") &&
            !std::ranges::contains(tags, "administrator"))
            authors.push_back(fmt::format("'{}'", string_field(user, "name")));
    }
    if (!config.logins.chain.empty() || !config.logins.http_chain.empty())
        authors.emplace_back("users of login backends");
    if (authors.empty()) return;
    out.push_back(
        fmt::format(
            "policymakers ({}) will not be able to change operator policies and limits",
            fmt::join(authors, ", ")));
    for (const json::object& link : running.all("parameters")) {
        const Bytes component = string_field(link, "component");
        if (component != kShovelComponent && !component.starts_with(kUpstreamComponent)) continue;
        out.push_back(
            fmt::format(
                "{} '{}' in vhost '{}': if a policymaker has set it, the link will have only its "
                "author's rights. To keep all rights, set it again as an administrator",
                component,
                string_field(link, "name"),
                string_field(link, "vhost")));
    }
}

void examine_redrive_policies(const RunningBroker& running, AccessWarnings& out) {
    std::vector<json::object> others = running.all("policies");
    const auto redrives = std::ranges::partition(others, [](const json::object& policy) {
        return count_field(policy, "priority", 0) != std::uint64_t{kRedrivePolicyPriority} ||
               !string_field(policy, "name").starts_with(kRedrivePolicyPrefix);
    });
    for (const json::object& redrive : redrives) {
        const Bytes vhost = string_field(redrive, "vhost");
        const auto is_beside = [&](const auto& one) { return string_field(one, "vhost") == vhost; };
        if (std::none_of(others.begin(), redrives.begin(), is_beside)) continue;
        out.push_back(
            fmt::format(
                "queue '{}' in vhost '{}': a policy that matches it will apply beside its "
                "RedrivePolicy, with its TTL and length limits",
                string_field(redrive, "name").substr(kRedrivePolicyPrefix.size()),
                vhost));
    }
}

}  // namespace

std::vector<std::string> examine_access(const Config& config, bool is_upgrade) {
    const RunningBroker running = ask_running_broker(config, is_upgrade);
    AccessWarnings warnings;
    examine_backends(config.logins, running, warnings);
    examine_sqs_clients(config, running, warnings);
    if (running.is_lenient) {
        examine_links(config, running, warnings);
        examine_redrive_policies(running, warnings);
    }
    return warnings;
}

}  // namespace lvt::broker
