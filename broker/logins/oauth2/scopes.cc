#include "broker/logins/oauth2/scopes.h"

#include "protocol/base/json_fields.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace lvt::broker {
namespace {

namespace json = boost::json;

using Scopes = std::set<Bytes>;

/// These limits apply after aliases and variables are replaced.
constexpr std::size_t kScopesMax = 2048;
constexpr std::size_t kScopeBytesMax = 4096;
constexpr std::size_t kAllScopesBytesMax = 128 * 1024;

/// Follows the path through objects and lists, and adds the scopes at its end.
void collect_scopes(
    const ResourceServer& server, const json::value& value, std::span<const ByteView> path,
    Scopes& out) {
    if (path.empty()) {
        for (const ByteView scope : words_of_claim(&value)) out.emplace(scope);
        // An object has scopes without their prefix, by audience.
        for (const ByteView scope : words_of_claim(json_field(value, server.id)))
            out.insert(fmt::format("{}.{}", server.id, scope));
    } else if (value.is_array()) {
        for (const json::value& item : value.get_array()) collect_scopes(server, item, path, out);
    } else if (const json::value* const next = json_field(value, path.front())) {
        collect_scopes(server, *next, path.subspan(1), out);
    }
}

void collect_claim(
    const ResourceServer& server, const json::object& claims, ByteView name, Scopes& out) {
    // The name of a claim may itself contain dots, as a URL does.
    if (const json::value* const whole = claims.if_contains(name))
        return collect_scopes(server, *whole, {}, out);
    const std::vector<ByteView> path = split(name, '.');
    if (const json::value* const first = path.empty() ? nullptr : claims.if_contains(path[0]))
        collect_scopes(server, *first, std::span(path).subspan(1), out);
}

/// Turns "cluster:ID/vhost:V/queue:Q" into "V/Q/*". Returns nothing if the location is that of
/// another resource server, or names both a queue and an exchange.
std::optional<Bytes> path_of_location(const ResourceServer& server, ByteView location) {
    std::map<ByteView, ByteView> parts;
    for (const ByteView part : split(location, '/')) {
        if (const std::vector<ByteView> pair = split(part, ':'); pair.size() >= 2)
            parts[pair[0]] = pair[1];
    }
    const auto part = [&parts](ByteView name, ByteView fallback) {
        return parts.contains(name) ? parts.at(name) : fallback;
    };
    if (!parts.contains("cluster")) return std::nullopt;
    const std::vector<Grant> cluster{{"*", Bytes(parts.at("cluster")), std::nullopt}};
    if (!is_granted(cluster, "", server.id)) return std::nullopt;
    const ByteView name = part("queue", part("exchange", "*"));
    if (part("exchange", name) != name) return std::nullopt;
    return fmt::format("{}/{}/{}", part("vhost", "*"), name, part("routing-key", "*"));
}

/// Adds the scopes, without their prefix, that a rich authorization request (RFC 9396) amounts to.
void collect_details(const ResourceServer& server, const json::object& claims, Scopes& out) {
    for (const json::value& detail : array_field(claims, "authorization_details")) {
        if (server.type.empty() || string_field(detail, "type") != server.type) continue;
        const std::vector<ByteView> actions = words_of_claim(json_field(detail, "actions"));
        const auto has = [&](ByteView action) { return std::ranges::count(actions, action) > 0; };
        for (const ByteView location : words_of_claim(json_field(detail, "locations"))) {
            const std::optional<Bytes> path = path_of_location(server, location);
            if (!path) continue;
            for (const ByteView right : {"configure", "write", "read"})
                if (has(right)) out.insert(fmt::format("{}:{}", right, *path));
            for (const ByteView tag : {"administrator", "monitoring", "management", "policymaker"})
                if (has(tag)) out.insert(fmt::format("tag:{}", tag));
        }
    }
}

/// Returns the token's scopes for this resource server, without their prefix.
Scopes own_scopes(const ResourceServer& server, const json::object& claims) {
    Scopes given;
    for (const ByteView scope : words_of_claim(claims.if_contains("scope"))) given.emplace(scope);
    // Keycloak's requesting party tokens have their scopes here.
    collect_claim(server, claims, "authorization.permissions.scopes", given);
    for (const std::string& name : server.scope_claims) collect_claim(server, claims, name, given);
    Scopes own;
    const auto add = [&](ByteView scope) {
        if (scope.starts_with(server.scope_prefix))
            own.emplace(scope.substr(server.scope_prefix.size()));
    };
    for (const Bytes& scope : given) {
        add(scope);
        if (const auto alias = server.scope_aliases.find(scope);
            alias != server.scope_aliases.end())
            std::ranges::for_each(split(alias->second, ' '), add);
    }
    collect_details(server, claims, own);
    return own;
}

/// Replaces each {claim} with its value, in which `*` and `/` have no special meaning. {vhost}
/// stays. Returns nothing if a claim is not a string, or if the result is too long.
std::optional<Bytes> with_claims(ByteView pattern, const json::object& claims) {
    Bytes out;
    for (std::size_t open = pattern.find('{'); open != ByteView::npos; open = pattern.find('{')) {
        const std::size_t close = pattern.find('}', open);
        if (close == ByteView::npos || out.size() > kScopeBytesMax) return std::nullopt;
        const ByteView name = pattern.substr(open + 1, close - open - 1);
        const std::string value = string_field(claims, name);
        if (name != "vhost" && value.empty()) return std::nullopt;
        out.append(pattern.substr(0, open))
            .append(name == "vhost" ? "{vhost}" : percent_encoded(value));
        pattern.remove_prefix(close + 1);
    }
    if (out.size() + pattern.size() > kScopeBytesMax) return std::nullopt;
    return out.append(pattern);
}

/// Parses "VHOST/NAME" or "VHOST/NAME/KEY". Each part may be empty.
std::optional<Grant> parse_grant(ByteView path) {
    const auto slashes = std::ranges::count(path, '/');
    if (slashes != 1 && slashes != 2) return std::nullopt;
    const std::size_t first = path.find('/');
    Grant grant{Bytes(path.substr(0, first)), Bytes(path.substr(first + 1)), std::nullopt};
    if (const std::size_t second = grant.name.find('/'); second != Bytes::npos) {
        grant.routing_key = grant.name.substr(second + 1);
        grant.name.resize(second);
    }
    return grant;
}

}  // namespace

std::vector<ByteView> words_of_claim(const json::value* value) {
    if (value && value->is_string()) return split(value->get_string(), ' ');
    std::vector<ByteView> words;
    if (!value || !value->is_array()) return words;
    for (const json::value& item : value->get_array())
        if (item.is_string()) words.emplace_back(item.get_string());
    return words;
}

Result<Rights> rights_of_claims(const ResourceServer& server, const json::object& claims) {
    const Scopes scopes = own_scopes(server, claims);
    if (scopes.size() > kScopesMax)
        return Error{ErrorKind::invalid, fmt::format("the token has over {} scopes", kScopesMax)};
    Rights rights;
    Grants& grants = rights.grants.emplace();
    std::size_t bytes = 0;
    for (const ByteView scope : scopes) {
        const std::size_t colon = scope.find(':');
        if (colon == ByteView::npos) continue;
        const ByteView kind = scope.substr(0, colon);
        const ByteView rest = scope.substr(colon + 1);
        if (kind == "tag" && !rest.empty()) rights.tags.emplace_back(rest);
        std::vector<Grant>* const list = kind == "configure" ? &grants.configure
                                         : kind == "write"   ? &grants.write
                                         : kind == "read"    ? &grants.read
                                                             : nullptr;
        const std::optional<Bytes> path = list ? with_claims(rest, claims) : std::nullopt;
        if (!path) continue;
        bytes += path->size();
        if (bytes > kAllScopesBytesMax)
            return Error{ErrorKind::invalid, "the token's scopes are longer than 128 KiB"};
        if (std::optional<Grant> grant = parse_grant(*path)) list->push_back(std::move(*grant));
    }
    return rights;
}

}  // namespace lvt::broker
