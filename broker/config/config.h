// Config: every setting of a broker, checked and complete before anything starts. Nothing changes it afterwards.
//
// Values come from, in falling precedence: --set, the environment, configuration files (a later line wins), defaults.
// docs/configuration.md lists every key.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/config/core_rules.h"
#include "broker/config/host/machine.h"
#include "broker/config/login_config.h"
#include "broker/config/network.h"
#include "broker/config/rabbitmq_features.h"
#include "broker/config/replicate.h"
#include "broker/config/tls_config.h"
#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"

#include <any>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <typeindex>
#include <utility>
#include <vector>

namespace lvt::broker {

/// The exit code of a process whose configuration is wrong (EX_CONFIG).
inline constexpr int kConfigExitCode = 78;

/// Peers connect to this port unless cluster.listener names another one.
inline constexpr std::uint16_t kDefaultPeerPort = 25672;

/// An address to listen on. `host` is numeric; "::" means both families.
struct ListenAddress {
    std::string host = "::";
    std::uint16_t port = 5672;  // 0: the system chooses

    bool operator==(const ListenAddress&) const = default;
};

/// tcp_listen_options.*; what is empty is left to the system.
struct TcpOptions {
    int backlog = 1024;
    bool nodelay = true;
    bool keepalive = true;
    std::optional<int> sndbuf;  // bytes
    std::optional<int> recbuf;  // bytes
    /// Seconds to linger at close; empty where linger.on is false.
    std::optional<int> linger_s;
};

/// What is logged where. An empty level means "none".
struct LogConfig {
    bool console = true;
    /// False: to stderr.
    bool console_to_stdout = false;
    bool console_json = false;
    std::optional<LogLevel> console_level = LogLevel::info;
    /// Empty: no file.
    std::filesystem::path file;
    bool file_json = false;
    std::optional<LogLevel> file_level = LogLevel::info;
    /// Lines about connections coming and going are written from this level up.
    std::optional<LogLevel> connection_level = LogLevel::debug;
};

/// Made at the first start of an empty data directory.
struct DefaultUser {
    std::string name = "guest";
    std::string password = "guest";
    std::string vhost = "/";
    std::vector<std::string> tags = {"administrator"};
    std::string configure = ".*";
    std::string write = ".*";
    std::string read = ".*";
};

/// What a new password in clear must be like (credential_validator.*); by default it may be any.
struct PasswordDemand {
    std::uint32_t bytes_min = 0;
    /// A regular expression that finds something in it; empty: none.
    std::string pattern;
};

/// What the broker says of itself in connection.start.
struct ServerIdentity {
    std::string product = "RabbitMQ";
    std::string version = "3.13.7";
    std::string cluster_name;  // default: the node's name
};

/// Deliveries to a consumer in ack mode without basic.qos start with a small window.
struct SlowStartConfig {
    bool enabled = true;
    std::uint32_t initial_window = 8;
    Milliseconds interval{50};
};

/// Overrides of what follows from the volume's and the machine's size (budgets.h); 0 = follow.
struct StorageOverrides {
    std::uint64_t journal_bytes = 0;
    std::uint64_t memtable_bytes = 0;
    std::uint64_t cache_bytes = 0;
    std::uint64_t ballast_bytes = 0;
    std::uint64_t volume_bytes = 0;
    /// The time between two verifications of the stored data; 0 disables them.
    Milliseconds verify_interval{0};
};

/// The two ports of an HTTP server. One that is empty is not opened.
struct HttpPorts {
    std::optional<ListenAddress> listener;
    std::optional<ListenAddress> tls_listener;
    /// It belongs to tls_listener.
    TlsConfig tls;
    /// These limit the open connections of the plain port and of the TLS port.
    CountLimit connections_max = std::nullopt;
    CountLimit tls_connections_max = std::nullopt;

    bool is_served() const { return listener || tls_listener; }
};

/// Where Prometheus finds the metrics.
struct PrometheusConfig : HttpPorts {
    /// Without a slash at its end.
    std::string path = "/metrics";
    /// There are the metrics of single objects, not only below /per-object.
    bool per_object = false;
    /// Only users who may watch the broker are told.
    bool login = false;
};

/// The HTTP API's listener and what it lets in.
struct ManagementConfig : HttpPorts {
    /// In front of /api; "" or "/rabbit".
    std::string path_prefix;
    /// Origins whose pages may call; "*" stands for all.
    std::vector<std::string> cors_origins;
    std::uint32_t cors_max_age_s = 1800;
    std::uint64_t body_bytes_max = 64 * 1024 * 1024;
    /// These limit one request that gets messages from a queue.
    CountLimit get_messages_max;
    CountLimit get_bytes_max;
    /// Nobody logs in with a password: only the owner is let in, by the control socket.
    bool no_passwords = false;
    /// Policies of operators are changed by `leveret ctl` alone.
    bool operator_policies_fixed = false;
    /// Only `leveret ctl` adds and removes replicas.
    bool replicas_fixed = false;
    /// Every response carries these headers. Their names are in lower case.
    std::map<std::string, std::string> headers;
};

struct ProtocolListener {
    /// Messages about the listener name this key.
    std::string key;
    ListenAddress address;
    bool tls = false;
    /// Its clients use WebSocket.
    bool is_web = false;
};

/// The listeners of a protocol other than AMQP.
struct ProtocolPorts {
    /// It is empty if the node does not serve the protocol.
    std::vector<ProtocolListener> listeners;
    bool proxy_protocol = false;
    bool web_proxy_protocol = false;
    std::string web_path = "/ws";
    std::optional<std::uint32_t> web_connections_max;
    /// TLS without WebSocket follows Config::tls.
    TlsConfig web_tls;
};

/// One value with where it came from, for `leveret config`.
struct Setting {
    std::string key;
    std::string value;
    /// "default", "FILE:LINE", "environment NAME" or "--set".
    std::string source;
};

struct Config {
    /// What was read, in this order.
    std::vector<std::filesystem::path> files;
    /// Empty: in memory, nothing is written.
    std::filesystem::path data_dir;
    std::string node_name;  // "rabbit@HOST" unless told
    /// A broker without data takes over the shovel queues of the one that had this identity.
    std::string shovel_identity;
    /// The executable writes its process's number there; empty: nowhere.
    std::filesystem::path pid_file;
    std::vector<ListenAddress> listeners;
    std::vector<ListenAddress> tls_listeners;
    TlsConfig tls;
    LinkTlsConfig link_tls;
    /// From accept() to the end of the TLS handshake.
    Milliseconds tls_handshake_timeout{5000};
    CertificateLogin certificate_login;
    /// In the order in which they are offered.
    std::vector<std::string> auth_mechanisms = {"AMQPLAIN", "PLAIN"};
    /// Every connection begins with a PROXY header, and comes from `proxy_trusted`.
    bool proxy_protocol = false;
    std::vector<Network> proxy_trusted;
    /// Connections of one source that have not logged in; more are closed at once. 0 = no limit.
    std::uint32_t pre_login_connections_max = 1000;
    TcpOptions tcp;
    /// For clients without heartbeats: how long sent data may stay unacknowledged by the peer's TCP. 0 = the system's default.
    Milliseconds tcp_user_timeout{30'000};
    /// 0: the only lane runs on the core's thread.
    unsigned io_threads = 0;

    /// Definitions in JSON that are imported at every start: a file, or a directory of *.json; empty: none.
    std::filesystem::path load_definitions;
    /// The image found the file, and no setting names it. The default user and virtual host are
    /// then created before the import.
    bool definitions_are_unnamed = false;
    /// The default user is created in spite of load_definitions, and keeps its password. A test
    /// broker sets this, because its URLs name that user.
    bool keeps_default_user = false;
    bool definitions_skip_if_unchanged = false;
    /// `rabbitmq-plugins` keeps its list there (plugins.h).
    std::filesystem::path plugins_file;

    CoreRules rules;
    /// The HTTP API shows these labels.
    std::map<std::string, std::string> cluster_tags;
    std::map<std::string, std::string> node_tags;

    DefaultUser default_user;
    PasswordDemand password_demand;
    LoginConfig logins;
    /// Users that may log in from the machine itself only.
    std::vector<std::string> loopback_users;
    ServerIdentity server;
    Compatibility compatibility;
    RabbitMqFeatures features;
    /// The credentials of a client that logs in with the mechanism ANONYMOUS.
    std::string anonymous_user = "guest";
    std::string anonymous_password = "guest";
    /// A message that stays unacknowledged for this long is requeued. 0 turns this off.
    Milliseconds consumer_timeout{0};

    std::uint16_t heartbeat_s = 60;
    std::uint32_t frame_max = 131'072;
    /// Before connection.tune-ok.
    std::uint32_t initial_frame_max = 8192;
    std::uint16_t channel_max = 2047;
    std::uint64_t max_message_size = 134'217'728;
    Milliseconds handshake_timeout{10'000};  // 0 = none
    /// Between a refused login and its answer or close.
    Milliseconds login_failure_delay{3000};

    /// The alarm is on while the process holds more anonymous memory than this.
    std::uint64_t memory_limit_bytes = 0;
    /// Of it, what consumers may have in hand; 0 = no limit.
    double unacked_memory_ratio = 0.4;
    /// How long an alarm holds back a publish that waits for its confirm before it is nacked; 0 = for ever.
    Milliseconds blocked_nack_after{30'000};
    /// The alarm is on while the data directory's volume has less free than this.
    std::uint64_t disk_free_limit_bytes = 50'000'000;
    /// What the machine or the cgroup gives, or total_memory_available_override_value.
    std::uint64_t memory_total_bytes = 0;
    StorageOverrides storage;

    /// channel.close-ok and connection.close-ok wait until everything before them is durable.
    bool close_barrier = true;
    /// A channel has this prefetch count until its client sets one; 0 = none.
    std::uint16_t default_prefetch = 0;
    /// That count also limits all consumers of the channel together.
    bool is_default_prefetch_global = false;
    SlowStartConfig slow_start;
    /// Counted returns after which a message goes to the tail of its queue; 0 = never.
    std::uint32_t poison_max_returns = 5;

    /// cluster_formation.* and aws.prefer_imdsv2 as given, each checked: for discovery::make_discovery(), which reads their environment variables itself.
    std::map<std::string, std::string> cluster_formation;
    /// Only the secret asks for cluster.listener, so a blank node can start without it.
    bool cluster_listener_is_implied = false;
    /// Every listener takes a free port instead of its own. Only a trial start sets this.
    bool binds_free_ports = false;
    std::uint16_t port_to_bind(std::uint16_t port) const { return binds_free_ports ? 0 : port; }
    /// It is cluster_formation.target_cluster_size_hint.
    std::uint32_t target_cluster_size = 1;
    /// Nothing: the file does not say.
    std::optional<Replicate> replicate;
    /// queue_leader_locator takes precedence over its older name, queue_master_locator.
    std::optional<LeaderLocator> leader_locator;
    std::optional<LeaderLocator> master_locator;

    LogConfig log;
    PrometheusConfig prometheus;
    ManagementConfig management;
    /// These two have an entry for each feature with such ports, under its name (feature.h).
    std::map<std::string, HttpPorts, std::less<>> http_ports;
    std::map<std::string, ProtocolPorts, std::less<>> protocols;
    /// Use of() and change().
    std::map<std::type_index, std::any> feature_settings;

    /// Every key with its effective value, sorted by key. Secrets are masked.
    std::vector<Setting> settings;
    /// Lines to log at start: keys without effect here.
    std::vector<std::string> warnings;

    /// Returns the settings that a feature keeps in a struct of its own, or its defaults.
    template <class Settings>
    const Settings& of() const {
        static const auto* const kDefaults = new Settings();
        const auto found = feature_settings.find(typeid(Settings));
        return found == feature_settings.end() ? *kDefaults
                                               : std::any_cast<const Settings&>(found->second);
    }
    template <class Settings>
    Settings& change() {
        return std::any_cast<Settings&>(
            feature_settings.try_emplace(typeid(Settings), Settings()).first->second);
    }
    /// Returns no listeners for an unknown name.
    const ProtocolPorts& protocol(std::string_view name) const;
};

/// Calls `visit(const std::string& name, HttpPorts&)` for each HTTP server. `config` may be const.
template <class AnyConfig, class Visit>
void for_each_http_ports(AnyConfig& config, Visit visit) {
    visit("management", config.management);
    visit("prometheus", config.prometheus);
    for (auto& [name, ports] : config.http_ports) visit(name, ports);
}

/// Returns whether the node listens for peers: it has cluster.listener or peer discovery.
[[nodiscard]] bool wants_cluster(const Config& config);

/// Where load_config() looks. process_sources() fills it for the executable; an embedded broker gives `set` alone.
struct ConfigSources {
    /// An image's own settings (image.h), a file and single ones: below everything that is said elsewhere.
    std::filesystem::path image_file;
    std::vector<Setting> image_settings;
    /// Where data stays as long as only there is some, unless it is told to be elsewhere by name; empty: nowhere.
    std::filesystem::path earlier_data_dir;
    /// In this order; each must be readable. Erlang's terms (NAME.config) are above rabbitmq.conf's lines, wherever they stand.
    std::vector<std::filesystem::path> files;
    std::map<std::string, std::string> environment;
    /// Keys and values as in a file; later ones win.
    std::vector<std::pair<std::string, std::string>> set;
    /// In memory, loopback and port 0, unless `set` says otherwise. The environment's and files' data dir and listeners are ignored.
    bool ephemeral = false;
    /// Only data_dir and node_name are loaded, and faults in other settings do not count.
    /// `leveret ctl` may lack the files and variables that the broker has.
    bool only_locates = false;
    Machine machine = measure_machine();
    /// The search for the sources has found these problems. A fault stops the start.
    std::vector<std::string> faults;
    std::vector<std::string> warnings;
};

}  // namespace lvt::broker
