#include "broker/logins/login_keys.h"

#include "broker/config/values.h"
#include "protocol/base/edit_distance.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::size_t kTyposMax = 2;
constexpr std::string_view kLdapPrefix = "auth_ldap.";

/// An ending with a dot may follow more words, such as the name of a provider.
constexpr std::string_view kTlsKeyEndings[] = {
    "use_ssl",
    "use_starttls",
    "ssl_options.cacertfile",
    "ssl_options.certfile",
    "ssl_options.keyfile",
    "ssl_options.verify",
    "ssl_options.sni",
    "https.cacertfile",
    "https.peer_verification",
    "https.verify"};

/// Returns the part of a key, which begins with its backend's prefix, to compare with `ending`.
std::string_view last_words(std::string_view key, std::string_view ending) {
    const bool is_one_word = ending.find('.') == std::string_view::npos;
    return key.substr((is_one_word ? key.find('.') : key.rfind('.', key.rfind('.') - 1)) + 1);
}

/// Returns the ending that the key was probably meant to have, or an empty string.
std::string_view meant_tls_key(std::string_view key) {
    std::string_view meant;
    std::size_t fewest = kTyposMax + 1;
    for (const std::string_view ending : kTlsKeyEndings) {
        const std::string_view given = last_words(key, ending);
        if (given == ending) return {};
        const std::size_t typos = edits_between(lower_case(given), ending);
        if (typos >= fewest) continue;
        fewest = typos;
        meant = ending;
    }
    return meant;
}

bool is_set_to(const LoginSettings& settings, std::string_view key, bool wanted) {
    const auto found = settings.find(key);
    bool value = false;
    return found != settings.end() && parse_boolean(found->second.value, value).empty() &&
           value == wanted;
}

/// Returns what the operator probably meant by an unknown key of LDAP, or an empty string.
std::string_view meant_ldap_key(const LoginSettings& settings, std::string_view key) {
    if (std::ranges::count(kLoginKeys, key) > 0) return {};
    const std::string name = lower_case(key.substr(kLdapPrefix.size()));
    const auto has = [&name](std::string_view part) { return name.find(part) != name.npos; };
    if (name.starts_with("ssl_options") || name.starts_with("servers.") ||
        name == "ssl_hostname_verification")
        return {};
    if (has("quer") || has("access") || settings.find(key)->second.value.starts_with('{'))
        return "a key below auth_ldap.queries";
    const bool is_encrypted = is_set_to(settings, "auth_ldap.use_ssl", true) ||
                              is_set_to(settings, "auth_ldap.use_starttls", true);
    if (is_encrypted || is_set_to(settings, key, false)) return {};
    return has("ssl") || has("tls") || has("ldaps") ? "use_ssl or use_starttls" : "";
}

}  // namespace

std::string dangerous_misspelling(const LoginSettings& settings, std::string_view backend) {
    const std::string prefix = fmt::format("auth_{}.", backend);
    for (const auto& [key, setting] : settings) {
        if (!key.starts_with(prefix)) continue;
        std::string_view meant = is_set_to(settings, key, false) ? "" : meant_tls_key(key);
        if (meant.empty() && prefix == kLdapPrefix) meant = meant_ldap_key(settings, key);
        if (!meant.empty())
            return fmt::format("{}: {}: unknown key; did you mean {}?", setting.source, key, meant);
    }
    return {};
}

}  // namespace lvt::broker
