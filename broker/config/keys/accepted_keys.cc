#include "broker/config/keys/accepted_keys.h"

#include "broker/config/feature.h"
#include "broker/config/keys/key_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

namespace lvt::broker {
namespace {

constexpr std::string_view kErlang = "there is no Erlang runtime here";
constexpr std::string_view kMirrors = "cluster.replicate and policies decide what is replicated";
constexpr std::string_view kStore = "the store is not RabbitMQ's";
constexpr std::string_view kStatistics = "statistics are exact and cost nothing to collect";
constexpr std::string_view kTimes = "the HTTP server has times of its own";
constexpr std::string_view kAcceptors = "accepting needs no pool here";
constexpr std::string_view kSocket = "this socket option is not set";
constexpr std::string_view kOutputs = "logs go to the console and to a file";
constexpr std::string_view kFormat = "the log's format is fixed";
constexpr std::string_view kRotation = "files are opened again on SIGHUP: let logrotate turn them";
constexpr std::string_view kCategory = "only connections have a level of their own";
constexpr std::string_view kTlsAlways = "TLS 1.2 and 1.3 are offered without this feature";
constexpr std::string_view kAmqp10 = "no listener speaks AMQP 1.0 or the stream protocol";
constexpr std::string_view kLinks = "shovels and federation links are set up by their parameters";
constexpr std::string_view kCompression = "the HTTP API compresses if the client accepts gzip";
constexpr std::string_view kReplicas = "a queue has three replicas, and lost ones are replaced";
constexpr std::string_view kPartitions =
    "a minority never accepts writes, so there is no strategy to choose";

constexpr std::string_view kDeprecated =
    "Leveret does not have this feature, or cannot turn it off";
constexpr std::string_view kSessions = "the server keeps no sessions: every request logs in";
constexpr std::string_view kOldLogin = "the web page logs in by management.oauth_*";
constexpr std::string_view kBackends = "login backends have their own pools, cache and log";
constexpr std::string_view kProtocolTuning = "the protocol has its own buffers, store and timeouts";
constexpr std::string_view kClientIds = "no client ID is taken from an alternative name";
constexpr std::string_view kTlsClient = "the broker's TLS clients choose this themselves";

constexpr UnsupportedKey kIdle[] = {
    {"num_acceptors.tcp", kAcceptors},
    {"num_acceptors.ssl", kAcceptors},
    {"socket_writer.gc_threshold", kErlang},
    {"erlang.K", kErlang},
    {"hipe_compile", kErlang},
    {"background_gc_enabled", kErlang},
    {"background_gc_target_interval", kErlang},
    {"default_worker_pool_size", kErlang},
    {"delegate_count", kErlang},
    {"net_ticktime", kErlang},
    {"sysmon_handler.*", kErlang},
    {"runtime.*", kErlang},
    {"distribution.listener.port_range.min", kErlang},
    {"distribution.listener.port_range.max", kErlang},
    {"reverse_dns_lookups", "names of peers are not looked up"},
    {"listeners.startup_delay", "the ports accept clients only once the node has started"},
    {"session_max_per_connection", kAmqp10},
    {"link_max_per_session", kAmqp10},
    {"sole_connection.*", kAmqp10},
    {"stream.*", kAmqp10},
    {"amqp1_0.*", kAmqp10},
    {"ssl_options", "set the options one by one"},
    {"ssl_allow_poodle_attack", kTlsAlways},
    {"tcp_listen_options", "set the options one by one"},
    {"tcp_listen_options.buffer", kSocket},
    {"tcp_listen_options.delay_send", kSocket},
    {"tcp_listen_options.dontroute", kSocket},
    {"tcp_listen_options.exit_on_close", kSocket},
    {"tcp_listen_options.fd", kSocket},
    {"tcp_listen_options.high_msgq_watermark", kSocket},
    {"tcp_listen_options.high_watermark", kSocket},
    {"tcp_listen_options.low_msgq_watermark", kSocket},
    {"tcp_listen_options.low_watermark", kSocket},
    {"tcp_listen_options.port", kSocket},
    {"tcp_listen_options.priority", kSocket},
    {"tcp_listen_options.send_timeout", "tcp_user_timeout does this"},
    {"tcp_listen_options.send_timeout_close", "tcp_user_timeout does this"},
    {"tcp_listen_options.tos", kSocket},
    {"vm_memory_high_watermark_paging_ratio", "queues page to disk by their own budget"},
    {"memory_monitor_interval", "memory is measured as it changes"},
    {"vm_memory_calculation_strategy", "anonymous memory is what counts"},
    {"mirroring_sync_batch_size", kMirrors},
    {"mirroring_sync_max_throughput", kMirrors},
    {"ha-mode", kMirrors},
    {"ha-params", kMirrors},
    {"ha-sync-mode", kMirrors},
    {"ha-sync-batch-size", kMirrors},
    {"ha-promote-on-shutdown", kMirrors},
    {"ha-promote-on-failure", kMirrors},
    {"cluster_partition_handling", kPartitions},
    {"cluster_partition_handling.*", kPartitions},
    {"collect_statistics", kStatistics},
    {"collect_statistics_interval", kStatistics},
    {"management_agent.*", kStatistics},
    {"management.rates_mode", kStatistics},
    {"management.sample_retention_policies.*", kStatistics},
    {"management.disable_stats", kStatistics},
    {"management.enable_queue_totals", kStatistics},
    {"management.db_cache_multiplier", kStatistics},
    {"management.process_stats_gc_timeout", kErlang},
    {"management.http_log_dir", kOutputs},
    {"management.listener.server.*", kTimes},
    {"management.listener.ssl_opts", "management.listener.ssl is not true"},
    {"management.listener.ssl_opts.*", "management.listener.ssl is not true"},
    {"management.ssl.ssl", "this port always has TLS"},
    {"management.stats_event_max_backlog", kStatistics},
    {"management.http.hide_allow_header", "no response has the header Allow"},
    {"management.credential_encryption_secret", kSessions},
    {"management.enable_uaa", kOldLogin},
    {"management.uaa_client_id", kOldLogin},
    {"management.uaa_client_secret", kOldLogin},
    {"management.uaa_location", kOldLogin},
    {"prometheus.filter_aggregated_queue_metrics_pattern", "all queues are counted"},
    {"management.delegate_count", kErlang},
    {"management.login_session_timeout", kSessions},
    {"management.require_auth_for_api_reference", "the page at /api only links to the API"},
    {"auth_cache.cache_module", kBackends},
    {"auth_cache.cache_module_args", kBackends},
    {"auth_http.max_get_query_size", kBackends},
    {"auth_http.pool_size", kBackends},
    {"auth_ldap.log", kBackends},
    {"auth_ldap.ssl_hostname_verification", kTlsClient},
    {"amqp_client.ssl_options.versions.$", kTlsClient},
    {"auth_http.ssl_options.versions.$", kTlsClient},
    {"mnesia_table_loading_retry_timeout", kStore},
    {"mnesia_table_loading_retry_limit", kStore},
    {"message_store_shutdown_timeout", kStore},
    {"queue_index_embed_msgs_below", kStore},
    {"queue_index_max_journal_entries", kStore},
    {"msg_store_file_size_limit", kStore},
    {"msg_store_credit_disc_bound.*", kStore},
    {"lazy_queue_explicit_gc_run_operation_threshold", kStore},
    {"queue_explicit_gc_run_operation_threshold", kStore},
    {"classic_queue.default_version", kStore},
    {"quorum_queue.initial_cluster_size", kReplicas},
    {"quorum_queue.continuous_membership_reconciliation.*", kReplicas},
    {"quorum_queue.member_placement_tag", kReplicas},
    {"quorum_queue.commands_soft_limit", kStore},
    {"quorum_queue.compress_mem_tables", kStore},
    {"quorum_queue.compute_checksums", kStore},
    {"quorum_queue.max_append_entries_rpc_batch_size", kStore},
    {"quorum_queue.segment_compute_checksums", kStore},
    {"quorum_queue.segment_max_entries", kStore},
    {"quorum_queue.segment_max_size_bytes", kStore},
    {"quorum_queue.snapshot_chunk_size", kStore},
    {"quorum_queue.wal_compute_checksums", kStore},
    {"quorum_queue.wal_max_batch_size", kStore},
    {"quorum_queue.wal_max_entries", kStore},
    {"quorum_queue.wal_max_size_bytes", kStore},
    {"raft.*", kStore},
    {"vhost_restart_strategy", "a vhost cannot fail alone"},
    {"deprecated_features.permit.amqp_address_v1", kDeprecated},
    {"deprecated_features.permit.amqp_filter_set_bug", kDeprecated},
    {"deprecated_features.permit.classic_queue_mirroring", kDeprecated},
    {"deprecated_features.permit.management_metrics_collection", kDeprecated},
    {"deprecated_features.permit.ram_node_type", kDeprecated},
    {"event_exchange.protocol", "events are AMQP 0-9-1 messages"},
    {"event_exchange.runtime_parameters.include_value", "no event has a parameter's value"},
    {"feature_flags.*", "every feature is on"},
    {"motd_file", "there is no banner"},
    {"default_policies.operator.$.classic_queues.queue_version", kStore},
    {"default_policies.operator.$.classic_queues.*", kMirrors},
    {"default_policies.operator.$.max_in_memory_bytes", "queues page to disk by their own budget"},
    {"default_policies.operator.$.max_in_memory_length", "queues page to disk by their own budget"},
    {"definitions.hashing.algorithm", "files are compared by SHA-256"},
    {"cluster_keepalive_interval", "nodes check each other at a fixed interval"},
    {"metadata_store.*", kStore},
    {"consumer_disconnected_timeout", "consumers of a lost node are cancelled at once"},
    {"consumer_timeout_response", "a consumer timeout always closes the channel"},
    {"channel_interceptor.*", "nothing is intercepted"},
    {"http_dispatch.access_log_dir", kOutputs},
    {"amqp_client.ssl_options", "set the options one by one"},
    {"amqp10_client.*", kLinks},
    {"federation.*", kLinks},
    {"shovel.defaults.*", kLinks},
    {"shovel.delete_after_duration_floor", kLinks},
    {"shovel.local.*", kLinks},
    {"shovel.operating_mode", kLinks},
    {"tracing.*", "trace_on of leveret ctl publishes to amq.rabbitmq.trace"},
    {"log.error_logger_format_depth", kFormat},
    {"log.summarize_process_state", kFormat},
    {"log.user.*", kCategory},
    {"log.console.use_colors", kFormat},
    {"log.console.color_esc_seqs.$", kFormat},
    {"log.console.formatter.*", kFormat},
    {"log.file.formatter.*", kFormat},
    {"log.file.rotation.*", kRotation},
    {"log.exchange", kOutputs},
    {"log.exchange.*", kOutputs},
    {"log.journald", kOutputs},
    {"log.journald.*", kOutputs},
    {"log.syslog", kOutputs},
    {"log.syslog.*", kOutputs},
    {"log.connection.file", kCategory},
    {"log.connection.rotation.*", kRotation},
    {"log.default.rotation.*", kRotation},
    {"log.channel.*", kCategory},
    {"log.queue.*", kCategory},
    {"log.mirroring.*", kCategory},
    {"log.federation.*", kCategory},
    {"log.upgrade.*", kCategory},
    {"log.ra.*", kCategory},
    {"log.feature_flags.*", kCategory},
    {"log.prelaunch.*", kCategory},
};

/// The prefix is that of any TLS server or client.
constexpr UnsupportedKey kIdleOfTls[] = {
    {"{}.dh", "the key exchange uses elliptic curves"},
    {"{}.dhfile", "the key exchange uses elliptic curves"},
    {"{}.client_renegotiation", kTlsAlways},
    {"{}.secure_renegotiate", kTlsAlways},
    {"{}.honor_ecc_order", kTlsAlways},
    {"{}.reuse_sessions", "connections live long: sessions are not resumed"},
    {"{}.log_level", "a handshake that fails is one line of the log"},
    {"{}.log_alert", "a handshake that fails is one line of the log"},
    {"{}.bypass_pem_cache", "files that change are read again by themselves"},
};

constexpr UnsupportedKey kIdleOfTlsClients[] = {
    {"{}.depth", kTlsClient},
    {"{}.fail_if_no_peer_cert", kTlsClient},
    {"{}.honor_cipher_order", kTlsClient},
    {"{}.hostname_verification", kTlsClient},
};

/// The prefix is that of an HTTP port, such as management.tcp.
constexpr UnsupportedKey kIdleOfHttp[] = {
    {"{}.backlog", kTimes},
    {"{}.compress", kCompression},
    {"{}.idle_timeout", kTimes},
    {"{}.inactivity_timeout", kTimes},
    {"{}.max_keepalive", kTimes},
    {"{}.num_acceptors", kAcceptors},
    {"{}.request_timeout", kTimes},
    {"{}.shutdown_timeout", kTimes},
};

/// The prefix is a protocol's name, with or without `web_`.
constexpr UnsupportedKey kIdleOfProtocols[] = {
    {"{}.num_acceptors.tcp", kAcceptors},
    {"{}.num_acceptors.ssl", kAcceptors},
    {"{}.num_tcp_acceptors", kAcceptors},
    {"{}.num_ssl_acceptors", kAcceptors},
    {"{}.tcp_listen_options", kSocket},
    {"{}.tcp_listen_options.*", kSocket},
    {"{}.cowboy_opts.*", kProtocolTuning},
    {"{}.ws_opts.*", kProtocolTuning},
    {"{}.cowboy_ws_opts.*", kProtocolTuning},
    {"{}.use_file_handle_cache", kProtocolTuning},
    {"{}.trailing_lf", kProtocolTuning},
    {"{}.retained_message_store", kProtocolTuning},
    {"{}.retained_message_store.*", kProtocolTuning},
    {"{}.ssl_cert_login_san_index", kClientIds},
    {"{}.ssl_cert_login_san_type", kClientIds},
    {"{}.retained_message_store_dets_sync_interval", kProtocolTuning},
    {"{}.qos0_registry", kProtocolTuning},
    {"{}.qos0_relay_mailbox_hard_limit", kProtocolTuning},
    {"{}.qos0_relay_max_wait_ms", kProtocolTuning},
    {"{}.qos0_relay_pool_size", kProtocolTuning},
};

constexpr std::string_view kTrustStore =
    "remove it, put the clients' authorities into ssl_options.cacertfile, and set "
    "ssl_options.verify = verify_peer and ssl_options.fail_if_no_peer_cert = true";
constexpr std::string_view kDownload =
    "remove it, download the definitions, and name their file in load_definitions";
constexpr std::string_view kRemoveOnly = "remove it if you can do without it";
constexpr std::string_view kInProxy = "remove it, and let a proxy in front of the port do this";
constexpr std::string_view kPemFiles =
    "remove it, and name PEM files in cacertfile, certfile and keyfile";
constexpr std::string_view kRevocations =
    "remove it, and append the revocation lists to the file in cacertfile";

constexpr UnsupportedKey kRefused[] = {
    {"trust_store.*", kTrustStore},
    {"definitions.https.*", kDownload},
    {"definitions.tls.*", kDownload},
    {"shovel.shovels", "remove it, and define each shovel as a parameter in load_definitions"},
    {"shovel.shovels.*", "remove it, and define each shovel as a parameter in load_definitions"},
    {"amqp_client.ssl_options.sni", "set amqp_client.ssl_options.server_name_indication instead"},
    {"prevent_startup_if_node_was_reset", kRemoveOnly, "false"},
    {"auth_http.authorization_failure_disclosure", kRemoveOnly, "false"},
    {"auth_ldap.anon_auth", "remove it, and set auth_ldap.other_bind = anon", "false"},
    {"auth_ldap.servers", "set auth_ldap.servers.N instead", "none"},
    {"auth_oauth2.scope_pattern_syntax", kRemoveOnly, "wildcard"},
    {"management.oauth_initiated_logon_type", kRemoveOnly, "sp_initiated"},
    {"management.oauth_response_type", kRemoveOnly, "code"},
    {"management.listeners.*", "set management.tcp.port or management.ssl.port instead"},
    {"management.cors.allow_origins", "set management.cors.allow_origins.N instead", "none"},
    {"management.definitions.require_json_extension", kRemoveOnly, "false"},
    {"prometheus.listeners.*", "set prometheus.tcp.port or prometheus.ssl.port instead"},
    {"message_interceptors.outgoing.timestamp.enabled", kRemoveOnly, "false"},
};

constexpr UnsupportedKey kRefusedOfTls[] = {
    {"{}.cacerts", kPemFiles},
    {"{}.cacerts.*", kPemFiles},
    {"{}.cert", kPemFiles},
    {"{}.key", kPemFiles},
    {"{}.key.*", kPemFiles},
    {"{}.psk_identity", kPemFiles},
};

constexpr UnsupportedKey kRefusedOfTlsServers[] = {
    {"{}.supported_groups.*", kRemoveOnly},
    {"{}.crl_cache", kRevocations},
    {"{}.crl_sources.*", kRevocations},
};

constexpr UnsupportedKey kRefusedOfTlsClients[] = {{"{}.crl_check", kRemoveOnly, "false"}};

constexpr UnsupportedKey kRefusedOfProtocols[] = {
    {"{}.allow_origins", kInProxy, "none"},
    {"{}.allow_origins.*", kInProxy},
    {"{}.hsts.policy", kInProxy},
    {"{}.max_subscriptions_per_session", kRemoveOnly, "infinity"},
    {"{}.max_topic_filter_levels", kRemoveOnly, "infinity"},
    {"{}.max_topic_filters_per_packet", kRemoveOnly, "infinity"},
    {"{}.max_user_properties_per_packet", kRemoveOnly, "infinity"},
    {"{}.message_interceptors.incoming.set_client_id_annotation.enabled", kRemoveOnly, "false"},
    {"{}.retained_message_store.max_messages", kRemoveOnly, "infinity"},
    {"{}.retained_message_store.max_size_bytes", kRemoveOnly, "infinity"},
    {"{}.strict_origin_validation", kInProxy, "false"},
    {"{}.tcp_listen_options.ip", "remove it, and write the listener as ADDRESS:PORT"},
    {"{}.tcp_listen_options.ifaddr", "remove it, and write the listener as ADDRESS:PORT"},
};

/// Holds both tables, with a copy of each shared key for each of its prefixes.
class UnsupportedKeys {
public:
    UnsupportedKeys() {
        add_tls_server("ssl_options");
        add_http_server("management");
        add_http_server("prometheus");
        for (const Feature* const one : features()) {
            if (one->has_http_ports) add_http_server(std::string(one->name));
            if (!one->protocol) continue;
            const std::string web = fmt::format("web_{}", one->name);
            add_http_server(web);
            for (const std::string& prefix : {std::string(one->name), web}) {
                add(idle, kIdleOfProtocols, prefix);
                add(refused, kRefusedOfProtocols, prefix);
            }
        }
        for (const char* const prefix :
             {"amqp_client.ssl_options",
              "auth_http.ssl_options",
              "auth_ldap.ssl_options",
              "auth_oauth2.https"}) {
            add(idle, kIdleOfTls, prefix);
            add(idle, kIdleOfTlsClients, prefix);
            refuse_for_tls_client(prefix);
        }
        refuse_for_tls_client("cluster_formation.$.ssl_options");
        refuse_for_tls_client("cluster_formation.$.tls");
    }

    std::vector<UnsupportedKey> idle{std::begin(kIdle), std::end(kIdle)};
    std::vector<UnsupportedKey> refused{std::begin(kRefused), std::end(kRefused)};

private:
    void add(
        std::vector<UnsupportedKey>& out, std::span<const UnsupportedKey> keys,
        const std::string& prefix) {
        for (UnsupportedKey key : keys) {
            key.form = key.pattern;
            key.pattern = patterns_.emplace_back(fmt::format(fmt::runtime(key.form), prefix));
            out.push_back(key);
        }
    }
    void add_tls_server(const std::string& prefix) {
        add(idle, kIdleOfTls, prefix);
        add(refused, kRefusedOfTls, prefix);
        add(refused, kRefusedOfTlsServers, prefix);
    }
    void add_http_server(const std::string& name) {
        for (const char* const transport : {".tcp", ".ssl"})
            add(idle, kIdleOfHttp, name + transport);
        add_tls_server(name + ".ssl");
    }
    void refuse_for_tls_client(const std::string& prefix) {
        add(refused, kRefusedOfTls, prefix);
        add(refused, kRefusedOfTlsClients, prefix);
    }

    std::deque<std::string> patterns_;
};

const UnsupportedKeys& unsupported_keys() {
    static const auto* const kKeys = new UnsupportedKeys();
    return *kKeys;
}

}  // namespace

std::span<const UnsupportedKey> idle_keys() { return unsupported_keys().idle; }

std::span<const UnsupportedKey> refused_keys() { return unsupported_keys().refused; }

const UnsupportedKey* find_unsupported(std::span<const UnsupportedKey> keys, std::string_view key) {
    const std::string top_level = top_level_key(key);
    std::string name;
    const auto found = std::ranges::find_if(
        keys, [&](const UnsupportedKey& one) { return matches(one.pattern, top_level, name); });
    return found == keys.end() ? nullptr : &*found;
}

}  // namespace lvt::broker
