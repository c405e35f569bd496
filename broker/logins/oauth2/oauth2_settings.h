// The keys auth_oauth2.*, parsed and checked. docs/oauth2.md describes them.
#pragma once

#include "broker/config/login_config.h"
#include "broker/logins/oauth2/signing_key.h"
#include "protocol/base/clock.h"

#include <map>
#include <set>
#include <string>
#include <vector>

namespace lvt::broker {

/// Describes who signs tokens, and where its keys are.
struct OAuthProvider {
    /// Each of these three may be empty. `discovery_url` is empty if `jwks_uri` is given.
    std::string issuer;
    std::string discovery_url;
    std::string jwks_uri;
    /// Tokens may also name one of these as their issuer.
    std::vector<std::string> additional_issuers;
    bool verifies_issuer = true;
    /// The discovery document must name `issuer` as its own.
    bool verifies_discovered_issuer = false;
    /// These URLs of the discovery document must be safe.
    std::vector<std::string> verified_endpoints = {"jwks_uri"};
    /// If it is given, it replaces the system's certificate authorities.
    std::string cacertfile;
    bool verifies_peer = true;
    /// These are the static keys, as they were at the start.
    SigningKeys keys;
    /// This has the path of each static key that comes from a file, by the key's ID.
    std::map<Bytes, std::string> key_files;
    /// It stands for the key ID of a token that has none.
    std::string default_key{kDefaultKeyId};
    /// If it is empty, all algorithms that a key supports are allowed.
    std::set<std::string> algorithms;
};

/// Describes an audience, and how its tokens become users.
struct ResourceServer {
    std::string id;
    /// It selects the entries of a rich authorization request. If it is empty, none count.
    std::string type;
    std::string scope_prefix;
    /// These claims have scopes, besides `scope`. Each is a path with dots.
    std::vector<std::string> scope_claims;
    /// The key is an alias, and the value its scopes, separated by spaces.
    std::map<std::string, std::string, std::less<>> scope_aliases;
    std::vector<std::string> username_claims;
    /// It is a key of OAuthSettings::providers.
    std::string provider;
    bool verifies_audience = true;
    bool requires_expiry = false;
};

struct OAuthSettings {
    /// There is at least one.
    std::vector<ResourceServer> servers;
    /// It has the providers that the servers use. That of the top-level keys has an empty name.
    std::map<std::string, OAuthProvider> providers;
    /// A connection stays open for this long after its token has expired.
    Milliseconds expiry_grace{0};
    /// Fetched keys are fetched again before they are used at this age.
    Milliseconds keys_max_age{300'000};
    /// Beyond that age, fetched keys stay valid for this long while fetches fail.
    Milliseconds outage_grace{600'000};
    /// This applies to each request. A login may need two, within its handshake's 10 s.
    Milliseconds request_timeout{4000};
    /// Each line names a key that has no effect.
    std::vector<std::string> warnings;
};

/// Reads the files of static keys too. An error's message names the key and its source.
[[nodiscard]] Result<OAuthSettings> parse_oauth_settings(const LoginSettings& given);

/// Reads a file with one key. No error quotes its contents.
[[nodiscard]] Result<SigningKey> read_key_file(const std::string& path);

/// Returns whether keys may be fetched from the URL: it must be HTTPS, or HTTP on loopback.
[[nodiscard]] bool is_safe_key_url(std::string_view url);

}  // namespace lvt::broker
