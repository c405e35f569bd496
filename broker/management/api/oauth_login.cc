#include "broker/management/api/oauth_login.h"

#include "broker/config/syntax/conf_file.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <set>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr const char* kProviderEndpoints[] = {
    "authorization_endpoint", "token_endpoint", "end_session_endpoint"};

/// Looks up keys, and remembers which have been read.
class PageKeys {
public:
    explicit PageKeys(const LoginSettings& settings) : settings_(settings) {}

    std::string text(const std::string& key, std::string_view fallback = {}) {
        read_.insert(key);
        const auto found = settings_.find(key);
        return found == settings_.end() ? std::string(fallback) : found->second.value;
    }
    /// Returns the words that follow the prefix in keys, as they are written.
    std::set<std::string> words_after(const std::string& prefix) const {
        std::set<std::string> words;
        for (const auto& [key, setting] : settings_) {
            if (!key.starts_with(prefix)) continue;
            std::size_t end = prefix.size();
            while (end < key.size() && key[end] != '.') end += key[end] == '\\' ? 2 : 1;
            words.insert(key.substr(prefix.size(), end - prefix.size()));
        }
        return words;
    }
    /// Adds each PREFIX.NAME = VALUE to `out`.
    void add_parameters(const std::string& prefix, json::object& out) {
        for (const std::string& word : words_after(prefix))
            out[split_key(word).front()] = text(prefix + word);
    }
    void report_unread(std::vector<std::string>& lines) const {
        for (const auto& [key, setting] : settings_) {
            if (key.starts_with("management.oauth_") && !read_.contains(key))
                lines.push_back(fmt::format("{}: {} has no effect", setting.source, key));
        }
    }

private:
    const LoginSettings& settings_;
    std::set<std::string> read_;
};

/// Holds the prefixes of one resource server's keys.
struct PageResource {
    std::string id;
    std::string page_keys;
    std::string provider_keys;
};

std::vector<PageResource> page_resources(PageKeys& keys) {
    const std::string usual = keys.text("auth_oauth2.default_oauth_provider");
    const auto provider_keys = [](const std::string& name) {
        return name.empty() ? "auth_oauth2." : fmt::format("auth_oauth2.oauth_providers.{}.", name);
    };
    std::map<std::string, PageResource> by_id;
    const auto add = [&](const std::string& id) -> PageResource& {
        return by_id.try_emplace(id, PageResource{id, "management.", provider_keys(usual)})
            .first->second;
    };
    if (const std::string id = keys.text("auth_oauth2.resource_server_id"); !id.empty()) add(id);
    for (const std::string& word : keys.words_after("auth_oauth2.resource_servers.")) {
        const std::string prefix = fmt::format("auth_oauth2.resource_servers.{}.", word);
        add(keys.text(prefix + "id", split_key(word).front())).provider_keys =
            provider_keys(keys.text(prefix + "oauth_provider_id", usual));
    }
    for (const std::string& word : keys.words_after("management.oauth_resource_servers.")) {
        const std::string prefix = fmt::format("management.oauth_resource_servers.{}.", word);
        add(keys.text(prefix + "id", split_key(word).front())).page_keys = prefix;
    }
    std::vector<PageResource> resources;
    resources.reserve(by_id.size());
    for (auto& [id, resource] : by_id) resources.push_back(std::move(resource));
    return resources;
}

std::string metadata_url(PageKeys& keys, const std::string& provider_keys, std::string_view url) {
    const std::string path =
        keys.text(provider_keys + "discovery_endpoint_path", ".well-known/openid-configuration");
    std::string out = fmt::format("{}/{}", trimmed(url, "/"), trimmed(path, "/"));
    json::object parameters;
    keys.add_parameters(provider_keys + "discovery_endpoint_params.", parameters);
    for (const auto& [name, value] : parameters) {
        out += out.find('?') == std::string::npos ? '?' : '&';
        out += fmt::format("{}={}", percent_encoded(name), percent_encoded(value.get_string()));
    }
    return out;
}

/// A key of the resource server takes precedence over the one directly below `management`.
json::object resource_json(PageKeys& keys, const PageResource& resource) {
    const auto text = [&](const std::string& name, std::string_view fallback = {}) {
        return keys.text(resource.page_keys + name, keys.text("management." + name, fallback));
    };
    const std::string url =
        text("oauth_provider_url", keys.text(resource.provider_keys + "issuer"));
    json::object out{
        {"id", resource.id},
        {"label", keys.text(resource.page_keys + "label", resource.id)},
        {"oauth_client_id", text("oauth_client_id")},
        {"oauth_scopes", text("oauth_scopes", "openid profile")},
        {"oauth_metadata_url",
         text(
             "oauth_metadata_url",
             url.empty() ? "" : metadata_url(keys, resource.provider_keys, url))}};
    if (const std::string secret = text("oauth_client_secret"); !secret.empty())
        out["oauth_client_secret"] = secret;
    for (const std::string name : kProviderEndpoints) {
        if (const std::string given = keys.text(resource.provider_keys + name); !given.empty())
            out[name] = given;
    }
    for (const std::string name :
         {"oauth_authorization_endpoint_params", "oauth_token_endpoint_params"}) {
        json::object& parameters = out[name].emplace_object();
        keys.add_parameters(fmt::format("management.{}.", name), parameters);
        keys.add_parameters(fmt::format("{}{}.", resource.page_keys, name), parameters);
    }
    return out;
}

/// Returns why the page cannot log in at the resource server, or an empty string.
std::string resource_fault(const json::object& one) {
    if (string_field(one, "oauth_client_id").empty())
        return "management.oauth_client_id is not set";
    if (string_field(one, "oauth_metadata_url").empty() &&
        !(one.contains("authorization_endpoint") && one.contains("token_endpoint")))
        return "neither auth_oauth2.issuer nor management.oauth_provider_url is set";
    return {};
}

/// Returns " http://HOST:PORT" for a URL without TLS, and else an empty string.
std::string plain_source(std::string_view url) {
    constexpr std::string_view kScheme = "http://";
    if (!url.starts_with(kScheme)) return {};
    return fmt::format(" {}", url.substr(0, url.find_first_of("/?# ;,\r\n", kScheme.size())));
}

}  // namespace

OAuthLogin oauth_login_of(const LoginConfig& config) {
    PageKeys keys(config.settings);
    OAuthLogin out;
    if (!config.uses("oauth2")) return out;
    if (keys.text("management.oauth_enabled") != "true") {
        keys.report_unread(out.warnings);
        return out;
    }
    // The token endpoint may be on any host, which only the provider's metadata names.
    std::string sources = " https:";
    json::array servers;
    for (const PageResource& resource : page_resources(keys)) {
        json::object one = resource_json(keys, resource);
        const std::string fault = resource_fault(one);
        if (keys.text(resource.page_keys + "disabled") == "true") continue;
        if (!fault.empty()) {
            out.warnings.push_back(
                fmt::format("the web page has no OAuth 2 login for '{}': {}", resource.id, fault));
            continue;
        }
        for (const char* const name : {"oauth_metadata_url", "token_endpoint"})
            sources += plain_source(string_field(one, name));
        servers.push_back(std::move(one));
    }
    const bool hides_form = keys.text("management.oauth_disable_basic_auth") != "false";
    keys.report_unread(out.warnings);
    if (servers.empty()) return out;
    out.sources = std::move(sources);
    out.json = json::serialize(
        json::object{
            {"oauth_enabled", true},
            {"oauth_disable_basic_auth", hides_form},
            {"oauth_resource_servers", std::move(servers)}});
    return out;
}

}  // namespace lvt::broker
