#include "broker/logins/oauth2/token_checks.h"

#include "broker/logins/oauth2/scopes.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {
namespace {

/// A provider's clock may be this far ahead when it issues a token.
constexpr Milliseconds kNotBeforeLeeway{60'000};
/// Later times are treated as this one, in the year 2200, so that no timer overflows.
constexpr double kClaimSecondsMax = 7'258'118'400;
constexpr std::size_t kTokenUserBytesMax = 255;

template <class... Args>
Error token_refused(fmt::format_string<Args...> format, Args&&... args) {
    return {ErrorKind::invalid, fmt::format(format, std::forward<Args>(args)...)};
}

/// Returns nothing if the token lacks the claim.
Result<std::optional<Milliseconds>> time_claim(const Jwt& token, ByteView name) {
    const boost::json::value* const value = token.claims.if_contains(name);
    if (!value) return std::optional<Milliseconds>();
    if (!value->is_number()) return token_refused("the claim {} is not a number", name);
    const double seconds = std::clamp(value->to_number<double>(), 0.0, kClaimSecondsMax);
    return std::optional(Milliseconds(static_cast<std::int64_t>(seconds * 1000)));
}

Bytes user_of_token(const ResourceServer& server, const Jwt& token) {
    std::vector<std::string> names = server.username_claims;
    names.insert(names.end(), {"sub", "client_id"});
    for (const std::string& name : names)
        if (Bytes user = string_field(token.claims, name); !user.empty()) return user;
    return "unknown";
}

}  // namespace

Result<const ResourceServer*> find_resource_server(
    const OAuthSettings& settings, const Jwt& token) {
    const std::vector<ByteView> audience = words_of_claim(token.claims.if_contains("aud"));
    std::vector<ByteView> ids;
    std::vector<const ResourceServer*> found;
    std::vector<const ResourceServer*> for_any_audience;
    for (const ResourceServer& server : settings.servers) {
        ids.emplace_back(server.id);
        if (std::ranges::count(audience, server.id) > 0) found.push_back(&server);
        if (!server.verifies_audience) for_any_audience.push_back(&server);
    }
    if (found.size() == 1) return found.front();
    if (found.empty() && for_any_audience.size() == 1) return for_any_audience.front();
    return token_refused(
        "audience is {}, expected {}{}",
        audience.empty() ? "missing" : log_text(fmt::format("{}", fmt::join(audience, " and "))),
        found.empty() ? "" : "only one of ",
        fmt::join(ids, " or "));
}

Result<void> check_algorithm(const OAuthProvider& provider, const Jwt& token) {
    if (!is_signature_algorithm(token.algorithm))
        return token_refused("algorithm {} is not supported", log_text(token.algorithm));
    if (provider.algorithms.empty() || provider.algorithms.contains(token.algorithm)) return {};
    return token_refused(
        "algorithm is {}, expected {}", token.algorithm, fmt::join(provider.algorithms, " or "));
}

Result<const SigningKey*> check_signature(
    std::span<const SigningKey* const> keys, const Jwt& token) {
    for (const SigningKey* const key : keys) {
        if (std::ranges::count(key->algorithms(), token.algorithm) == 0) continue;
        if (key->verify(token.algorithm, token.signed_text, token.signature)) return key;
        return token_refused("the signature is wrong");
    }
    return token_refused(
        "algorithm is {}, but the key is for {}",
        log_text(token.algorithm),
        fmt::join(keys.front()->algorithms(), " or "));
}

Result<void> check_issuer(
    const OAuthProvider& provider, std::span<const std::string> discovered, const Jwt& token) {
    std::vector<ByteView> expected(
        provider.additional_issuers.begin(), provider.additional_issuers.end());
    if (!provider.issuer.empty()) expected.insert(expected.begin(), provider.issuer);
    if (!provider.verifies_issuer || expected.empty() || !token.claims.contains("iss")) return {};
    const std::string issuer = string_field(token.claims, "iss");
    const auto is_same = [&](ByteView one) { return trimmed(one, "/") == trimmed(issuer, "/"); };
    if (std::ranges::any_of(expected, is_same) || std::ranges::count(discovered, issuer) > 0)
        return {};
    return token_refused(
        "issuer is {}, expected {}", log_text(issuer), fmt::join(expected, " or "));
}

Result<Principal> principal_of_token(
    const OAuthSettings& settings, const ResourceServer& server, const Jwt& token,
    Milliseconds now) {
    const auto expiry = time_claim(token, "exp");
    const auto start = time_claim(token, "nbf");
    if (expiry.has_error()) return expiry.error();
    if (start.has_error()) return start.error();
    if (!*expiry && server.requires_expiry) return token_refused("the token has no claim exp");
    if (*expiry && **expiry <= now)
        return token_refused("the token expired {} s ago", (now - **expiry).count() / 1000);
    if (*start && **start > now + kNotBeforeLeeway)
        return token_refused("the token becomes valid in {} s", (**start - now).count() / 1000);
    LVT_TRY_ASSIGN(Rights rights, rights_of_claims(server, token.claims));
    Principal principal{user_of_token(server, token)};
    if (principal.user.size() > kTokenUserBytesMax)
        return token_refused("the user name is longer than {} bytes", kTokenUserBytesMax);
    principal.rights = std::make_shared<const Rights>(std::move(rights));
    if (*expiry) principal.expires_at = **expiry + settings.expiry_grace;
    principal.is_renewable = true;
    return principal;
}

}  // namespace lvt::broker
