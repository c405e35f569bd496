// The keys that have an effect: pattern, default, and what a value does to the Config being made.
#pragma once

#include "broker/config/config.h"
#include "broker/config/feature.h"
#include "broker/config/keys/auth_backends.h"
#include "broker/config/syntax/encrypted_value.h"
#include "broker/config/values.h"

#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// Where a value comes from; a later one wins. `image`: an image's own settings; `terms`: Erlang's, which RabbitMQ puts above rabbitmq.conf.
enum class Level { fallback, image, file, terms, environment, set };

/// A key, its value and its origin.
struct Assignment {
    std::string key;  // as written
    std::string value;
    std::string source;
    Level level = Level::fallback;
    /// `value` stood encrypted: it is shown nowhere.
    bool hidden = false;
    /// It is checked like any other, but has no effect.
    bool is_replaced = false;
};

/// Which of credential_validator's demands hold.
enum class PasswordCheck { nothing, length, pattern, as_configured };

/// A TlsConfig on its way.
struct TlsDraft {
    TlsConfig config = {};
    std::map<std::string, TlsIdentity, ByNumber> sni_hosts = {};
    std::map<std::string, std::string, ByNumber> ciphers = {};
    std::set<std::string> versions = {};
};
/// Takes it out of the draft.
[[nodiscard]] TlsConfig finished(TlsDraft& draft);

/// What the keys say about the ports of an HTTP server.
struct HttpDraft {
    std::optional<std::uint16_t> port;
    std::string ip;
    std::optional<std::uint16_t> tls_port;
    std::string tls_ip;
};

/// What the keys say about the listeners of a protocol.
struct ProtocolDraft {
    /// The key of the map is the last word of the listener's key. "none" gives an empty map.
    using Addresses = std::optional<std::map<std::string, ListenAddress>>;
    struct WebAddress {
        std::optional<std::uint16_t> port;
        std::string ip;
        bool is_off = false;
    };

    std::optional<bool> enabled;
    Addresses tcp;
    Addresses ssl;
    WebAddress web_tcp;
    WebAddress web_ssl;
    ProtocolPorts ports;
};

/// A Config on its way: what several keys together decide.
struct Draft {
    /// Returns the TLS settings whose keys start with this prefix.
    TlsDraft& tls_of(std::string_view prefix);

    Config config;
    /// This is KeyRule::section of the key that is being taken.
    std::string section;
    std::map<std::string, ListenAddress> listeners;      // by key
    std::map<std::string, ListenAddress> tls_listeners;  // by key
    TlsDraft tls;
    TlsDraft management_tls = {.config = {.key = "management.ssl"}};
    TlsDraft prometheus_tls = {.config = {.key = "prometheus.ssl"}};
    std::map<std::string, TlsDraft> feature_tls;
    /// The key of these two is the feature's name.
    std::map<std::string, ProtocolDraft> protocols;
    std::map<std::string, HttpDraft> http_ports;
    TlsDraft link_tls = {.config = {.key = "cluster.tls", .verify_peer = true}};
    std::optional<LinkTlsMode> link_tls_mode;
    DecoderSettings decoder;
    std::set<std::string> mechanisms;
    AuthChain auth_backends{"auth_backends"};
    AuthChain http_auth_backends{"http_dispatch.auth_backends"};
    AuthChain cached_backend{"auth_cache.cached_backend"};
    std::optional<PasswordCheck> password_check;
    std::optional<std::uint32_t> password_bytes_min;
    std::string password_pattern;
    std::map<std::string, Network, ByNumber> proxy_trusted;
    std::set<std::string> loopback_users;
    std::set<std::string> default_user_tags;
    double memory_fraction = 0;
    std::optional<std::uint64_t> memory_limit;
    double disk_fraction = 0;
    std::optional<std::uint64_t> disk_limit;
    std::uint64_t memory_override = 0;
    bool linger = false;
    int linger_timeout_s = 0;
    std::optional<std::uint16_t> prometheus_port;
    std::string prometheus_ip;
    std::optional<std::uint16_t> prometheus_tls_port;
    std::string prometheus_tls_ip;
    /// It is ranch_connection_max, which counts if it is lower than connection_max.
    CountLimit ranch_connections;
    /// distribution.listener.interface.
    std::string links_ip;
    std::optional<bool> prometheus_enabled;
    std::optional<std::uint16_t> management_port;
    std::string management_ip;
    std::optional<std::uint16_t> management_tls_port;
    std::string management_tls_ip;
    /// As RabbitMQ's plugin: somewhere, wherever the file says nothing.
    std::optional<bool> management_enabled;
    /// management.listener.ssl: the old keys speak of the TLS listener.
    bool management_listener_tls = false;
    std::map<std::string, std::string> cors_origins;  // by key
    std::optional<LogLevel> log_level;
    std::string log_dir;
    std::string log_file;
};

/// The keys of one group are alternative ways to set one thing.
enum class Group { none, memory_limit, disk_limit };

struct KeyRule {
    /// A word `$` stands for any one word, handed to `take` as `name`.
    std::string_view pattern;
    /// Null: no default of its own, or one that load_config() works out.
    const char* fallback = nullptr;
    /// Takes the value; answers what was expected if it is wrong.
    Expected (*take)(Draft& draft, const std::string& name, const std::string& value) = nullptr;
    Group group = Group::none;
    bool secret = false;
    /// Rules that several features share get the feature's name or prefix as Draft::section.
    std::string_view section = {};
};

/// Appends a copy of each rule. `section` replaces `{}` in their patterns, and becomes their section.
void add_section_rules(
    std::vector<KeyRule>& out, std::span<const KeyRule> rules, std::string section);

/// All of them.
[[nodiscard]] std::span<const KeyRule> key_rules();
/// Returns whether the key is one of Feature::own_keys.
[[nodiscard]] bool is_own_key(std::string_view key);
/// Those of security, which are among them.
[[nodiscard]] std::span<const KeyRule> security_key_rules();
/// Appends those of TLS, for every kind of listener.
void add_tls_key_rules(std::vector<KeyRule>& out);
/// Those of the cluster.
[[nodiscard]] std::span<const KeyRule> cluster_key_rules();
/// Those of encrypted values.
[[nodiscard]] std::span<const KeyRule> encryption_key_rules();
/// Those of CoreRules.
[[nodiscard]] std::span<const KeyRule> core_key_rules();
/// Appends those of the ports of all features.
void add_port_key_rules(std::vector<KeyRule>& out);
/// These two belong to features.
[[nodiscard]] std::span<const KeyRule> management_key_rules();
[[nodiscard]] std::span<const KeyRule> prometheus_key_rules();
/// Those of logins.
[[nodiscard]] std::span<const KeyRule> login_key_rules();
/// Returns the keys that choose between the behaviours of RabbitMQ's versions.
[[nodiscard]] std::span<const KeyRule> compatibility_key_rules();
/// Returns the defaults that depend on other keys, such as rabbitmq_compatibility.
[[nodiscard]] std::vector<Assignment> dependent_defaults(const Draft& draft);

/// Returns whether clients are offered the mechanism ANONYMOUS.
[[nodiscard]] bool offers_anonymous_login(const Draft& draft);

/// What credential_validator.* come to.
[[nodiscard]] PasswordDemand password_demand(const Draft& draft);

/// Gives the versions of ssl.versions.* to each listener that has no list of its own.
void inherit_tls_versions(Draft& draft);

/// Returns a line for each missing or conflicting TLS key, or an empty string. It does not open
/// the files.
[[nodiscard]] std::string fault_of(const TlsConfig& config);

/// Returns whether a key opens a port or names a file that the broker writes. An ephemeral broker
/// ignores such keys in files and variables.
[[nodiscard]] bool names_port_or_file(std::string_view key);

/// Some keys have a second name; this is the first one.
[[nodiscard]] std::string canonical_key(std::string_view key);

/// Does `key` (as written) match? `$` is any one word, `*` at the end any number of them. `name` becomes what the last `$` stands for, else
/// the last word.
[[nodiscard]] bool matches(std::string_view pattern, std::string_view key, std::string& name);

}  // namespace lvt::broker
