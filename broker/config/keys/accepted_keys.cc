#include "broker/config/keys/accepted_keys.h"

#include "broker/config/feature.h"

#include <fmt/format.h>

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
constexpr std::string_view kPasswords = "passwords are kept as salted SHA-256";
constexpr std::string_view kTlsAlways = "TLS 1.2 and 1.3 are offered without this feature";
constexpr std::string_view kAmqp10 = "no listener speaks AMQP 1.0 or the stream protocol";
constexpr std::string_view kLinks = "shovels and federation links are set up by their parameters";
constexpr std::string_view kCompression = "the HTTP API compresses if the client accepts gzip";
constexpr std::string_view kReplicas = "a queue has three replicas, and lost ones are replaced";
constexpr std::string_view kPartitions =
    "a minority never accepts writes, so there is no strategy to choose";

constexpr IdleKey kIdle[] = {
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
    {"distribution.*", "there is no Erlang distribution here"},
    {"reverse_dns_lookups", "names of peers are not looked up"},
    {"password_hashing_module", kPasswords},
    {"runtime_parameters.limits.*", "the number of shovels and upstreams has no limit"},
    {"session_max_per_connection", kAmqp10},
    {"link_max_per_session", kAmqp10},
    {"ssl_options", "set the options one by one"},
    {"ssl_options.dh", "the key exchange uses elliptic curves"},
    {"ssl_options.dhfile", "the key exchange uses elliptic curves"},
    {"ssl_options.client_renegotiation", kTlsAlways},
    {"ssl_options.secure_renegotiate", kTlsAlways},
    {"ssl_options.honor_ecc_order", kTlsAlways},
    {"ssl_options.reuse_sessions", "connections live long: sessions are not resumed"},
    {"ssl_options.log_level", "a handshake that fails is one line of the log"},
    {"ssl_options.log_alert", "a handshake that fails is one line of the log"},
    {"ssl_options.bypass_pem_cache", "files that change are read again by themselves"},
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
    {"prometheus.tcp.*", kTimes},
    {"prometheus.filter_aggregated_queue_metrics_pattern", "all queues are counted"},
    {"management.tcp.compress", kCompression},
    {"management.ssl.compress", kCompression},
    {"management.ssl.idle_timeout", kTimes},
    {"management.ssl.inactivity_timeout", kTimes},
    {"management.ssl.request_timeout", kTimes},
    {"management.ssl.max_keepalive", kTimes},
    {"management.ssl.client_renegotiation", kTlsAlways},
    {"management.ssl.secure_renegotiate", kTlsAlways},
    {"management.ssl.honor_ecc_order", kTlsAlways},
    {"management.tcp.*", kTimes},
    {"management.ssl.backlog", kSocket},
    {"management.ssl.shutdown_timeout", kTimes},
    {"management.ssl.reuse_sessions", "connections live long: sessions are not resumed"},
    {"management.delegate_count", kErlang},
    {"management.login_session_timeout", "the server keeps no sessions: every request logs in"},
    {"management.require_auth_for_api_reference", "the page at /api only links to the API"},
    {"prometheus.ssl.*", kTimes},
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
    {"quorum_queue.*", kStore},
    {"raft.*", kStore},
    {"vhost_restart_strategy", "a vhost cannot fail alone"},
    {"deprecated_features.*", "Leveret does not have this feature, or cannot turn it off"},
    {"event_exchange.*", "events are AMQP 0-9-1 messages"},
    {"feature_flags.*", "every feature is on"},
    {"motd_file", "there is no banner"},
    {"default_policies.operator.$.classic_queues.queue_version", kStore},
    {"default_policies.operator.$.classic_queues.*", kMirrors},
    {"default_policies.operator.$.max_in_memory_bytes", "queues page to disk by their own budget"},
    {"default_policies.operator.$.max_in_memory_length", "queues page to disk by their own budget"},
    {"definitions.hashing.algorithm", "files are compared by SHA-256"},
    {"cluster_keepalive_interval", "nodes check each other at a fixed interval"},
    {"message_interceptors.*", "only timestamps and the routing node are added to messages"},
    {"metadata_store.*", kStore},
    {"prevent_startup_if_node_was_reset", "a node that was reset starts blank"},
    {"consumer_disconnected_timeout", "consumers of a lost node are cancelled at once"},
    {"channel_interceptor.*", "nothing is intercepted"},
    {"http_dispatch.access_log_dir", kOutputs},
    {"amqp_client.*", kLinks},
    {"amqp10_client.*", kLinks},
    {"federation.*", kLinks},
    {"shovel.*", kLinks},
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

constexpr std::string_view kTrust[] = {
    "trust_store.*",
    "ssl_options.cacerts.$",
    "ssl_options.cert",
    "ssl_options.key.$",
    "ssl_options.psk_identity"};
constexpr std::string_view kManagement[] = {"management.*"};
constexpr std::string_view kClustering[] = {"aws.*"};
constexpr std::string_view kDefinitions[] = {"definitions.*"};
constexpr std::string_view kProtocols[] = {"stream.*", "amqp1_0.*"};

constexpr LaterPart kLater[] = {
    {"trust in another form", "PEM files of ssl_options are read and nothing else", kTrust},
    {"the rest of the HTTP API", "the web page lacks this feature", kManagement},
    {"the rest of clustering", "cluster_formation.* forms clusters", kClustering},
    {kOtherDefinitions, "only load_definitions is imported", kDefinitions},
    {"any other protocol", kAmqp10, kProtocols},
};

}  // namespace

std::span<const IdleKey> idle_keys() {
    static std::deque<std::string> texts;
    static const std::vector<IdleKey> kAll = [] {
        std::vector<IdleKey> all(std::begin(kIdle), std::end(kIdle));
        for (const Feature* const one : features()) {
            if (!one->protocol) continue;
            const std::string_view because =
                texts.emplace_back(fmt::format("{} has no such setting here", one->title));
            const std::string_view web = texts.emplace_back(fmt::format("web_{}.*", one->name));
            all.insert(all.end(), {{web.substr(web.find('_') + 1), because}, {web, because}});
        }
        return all;
    }();
    return kAll;
}

std::span<const LaterPart> later_parts() { return kLater; }

}  // namespace lvt::broker
