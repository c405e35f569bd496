#include "broker/config/keys/erlang_keys.h"

#include "broker/config/keys/accepted_keys.h"
#include "broker/config/keys/key_rules.h"
#include "cluster/discovery/settings.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr std::string_view kFormationPrefix = "cluster_formation.";

constexpr RenamedTerm kRenamed[] = {
    {"rabbit.", ""},
    {"rabbit.tcp_listeners", "listeners.tcp"},
    {"rabbit.ssl_listeners", "listeners.ssl"},
    {"rabbit.cluster_nodes", "cluster_formation.classic_config.nodes"},
    {"rabbit.log_levels", "log"},
    {"rabbit.num_tcp_acceptors", "num_acceptors.tcp"},
    {"rabbit.num_ssl_acceptors", "num_acceptors.ssl"},
    {"rabbit.writer_gc_threshold", "socket_writer.gc_threshold"},
    {"rabbit.product_", "product."},
    {"rabbit.msg_store_shutdown_timeout", "message_store_shutdown_timeout"},
    {"rabbit.listeners_startup_delay", "listeners.startup_delay"},
    {"rabbit.sole_connection_", "sole_connection."},
    {"rabbit.log_root", "log.dir"},
    {"rabbit.log.file.file", "log.file"},
    {"rabbit.log.file.count", "log.file.rotation.count"},
    {"rabbit.log.file.date", "log.file.rotation.date"},
    {"rabbit.log.file.size", "log.file.rotation.size"},
    {"rabbit.permit_deprecated_features", "deprecated_features.permit"},
    {"rabbit.log.console.enabled", "log.console"},
    {"rabbit.log.categories.", "log."},
    {"rabbit.definitions.local_path", "definitions.local.path"},
    {"rabbit.definitions.hashing.use_hashing", "definitions.skip_if_unchanged"},
    {"rabbit.definitions.url", "definitions.https.url"},
    {"rabbit.definitions.ssl_options", "definitions.tls"},
    {"rabbit.classic_queues_enabled", "queue_types.classic.enabled"},
    {"rabbit.quorum_queues_enabled", "queue_types.quorum.enabled"},
    {"rabbit.stream_queues_enabled", "queue_types.stream.enabled"},
    {"rabbit.local_random_exchange_enabled", "exchange_types.local_random.enabled"},
    {"rabbit.quorum_relaxed_", "quorum_queue.property_equivalence.relaxed_"},
    {"rabbit.autocluster.", "cluster_formation."},
    {"rabbit.cluster_formation.peer_discovery_", "cluster_formation."},
    {"rabbit.cluster_formation.peer_discovery_backend", "cluster_formation.peer_discovery_backend"},
    {"rabbit.cluster_formation.node_cleanup.cleanup_", "cluster_formation.node_cleanup."},
    {"rabbit.cluster_formation.perform_registration", "cluster_formation.registration.enabled"},
    {"rabbit.cluster_formation.peer_discovery_k8s.ssl_options", "cluster_formation.k8s.tls"},
    {"rabbitmq_management.", "management."},
    {"rabbitmq_management.tcp_listeners", "management.listeners.tcp"},
    {"rabbitmq_management.ssl_listeners", "management.listeners.ssl"},
    {"rabbitmq_management.tcp_config", "management.tcp"},
    {"rabbitmq_management.tcp_config.cowboy_opts", "management.tcp"},
    {"rabbitmq_management.ssl_config", "management.ssl"},
    {"rabbitmq_management.ssl_config.cowboy_opts", "management.ssl"},
    {"rabbitmq_management.ssl_config.ssl_opts", "management.ssl"},
    {"rabbitmq_management.listener.cowboy_opts", "management.listener.server"},
    {"rabbitmq_management.cors_", "management.cors."},
    {"rabbitmq_management.disable_management_stats", "management.disable_stats"},
    {"rabbitmq_management.management_db_cache_multiplier", "management.db_cache_multiplier"},
    {"rabbitmq_management.content_security_policy", "management.csp.policy"},
    {"rabbitmq_management.strict_transport_security", "management.hsts.policy"},
    {"rabbitmq_management.max_http_body_size", "management.http.max_body_size"},
    {"rabbitmq_management.basic_get_", "management.polling_consumer."},
    {"rabbitmq_management.hide_http_allow_header", "management.http.hide_allow_header"},
    {"rabbitmq_management.require_definition_json_extension",
     "management.definitions.require_json_extension"},
    {"rabbitmq_mqtt.retained_message_store_max_", "mqtt.retained_message_store.max_"},
    {"rabbitmq_web_dispatch.", "http_dispatch."},
    {"rabbitmq_trust_store.", "trust_store."},
    {"rabbitmq_management_agent.", "management_agent."},
    {"rabbitmq_prometheus.", "prometheus."},
    {"rabbitmq_prometheus.tcp_listeners", "prometheus.listeners.tcp"},
    {"rabbitmq_prometheus.ssl_listeners", "prometheus.listeners.ssl"},
    {"rabbitmq_prometheus.tcp_config", "prometheus.tcp"},
    {"rabbitmq_prometheus.tcp_config.cowboy_opts", "prometheus.tcp"},
    {"rabbitmq_prometheus.ssl_config", "prometheus.ssl"},
    {"rabbitmq_prometheus.ssl_config.cowboy_opts", "prometheus.ssl"},
    {"rabbitmq_prometheus.ssl_config.ssl_opts", "prometheus.ssl"},
    {"rabbitmq_stream.", "stream."},
    {"rabbitmq_amqp1_0.", "amqp1_0."},
    {"rabbitmq_auth_backend_cache.", "auth_cache."},
    {"rabbitmq_auth_backend_http.", "auth_http."},
    {"rabbitmq_auth_backend_http.ssl_options.server_name_indication", "auth_http.ssl_options.sni"},
    {"rabbitmq_auth_backend_http.ssl_hostname_", "auth_http.ssl_options.hostname_"},
    {"rabbitmq_auth_backend_ldap.", "auth_ldap."},
    {"rabbitmq_auth_backend_ldap.ssl_options.server_name_indication", "auth_ldap.ssl_options.sni"},
    {"rabbitmq_auth_backend_ldap.pool_size", "auth_ldap.connection_pool_size"},
    {"rabbitmq_auth_backend_ldap.vhost_access_query", "auth_ldap.queries.vhost_access"},
    {"rabbitmq_auth_backend_ldap.resource_access_query", "auth_ldap.queries.resource_access"},
    {"rabbitmq_auth_backend_ldap.topic_access_query", "auth_ldap.queries.topic_access"},
    {"rabbitmq_auth_backend_ldap.tag_queries", "auth_ldap.queries.tags"},
    {"rabbitmq_auth_backend_oauth2.", "auth_oauth2."},
    {"rabbitmq_event_exchange.", "event_exchange."},
    {"rabbitmq_event_exchange.runtime_parameters_", "event_exchange.runtime_parameters."},
    {"rabbitmq_federation.", "federation."},
    {"rabbitmq_shovel.", "shovel."},
    {"rabbitmq_tracing.", "tracing."},
    {"rabbitmq_aws.", "aws."},
    {"rabbitmq_aws.aws_", "aws."},
    {"ssl.versions", "ssl.versions"},
    {"ssl.protocol_version", "ssl.versions"},
    {"amqp_client.", "amqp_client."},
    {"amqp10_client.", "amqp10_client."},
    {"ra.", "raft."},
    {"sysmon_handler.", "sysmon_handler."},
    {"kernel.inet_dist_use_interface", "distribution.listener.interface"},
    {"kernel.inet_dist_listen_", "distribution.listener.port_range."},
    {"kernel.net_ticktime", "net_ticktime"},
    // autocluster is the plugin for RabbitMQ 3.6 from which RabbitMQ's peer discovery came.
    {"autocluster.", "cluster_formation."},
    {"autocluster.backend", "cluster_formation.peer_discovery_backend"},
    {"autocluster.autocluster_host", "cluster_formation.dns.hostname"},
    {"autocluster.cleanup_", "cluster_formation.node_cleanup."},
};

/// These terms of the discovery mechanisms differ from their keys in more than the prefix.
constexpr RenamedTerm kRenamedOfDiscovery[] = {
    {"aws.access_key", "aws.access_key_id"},
    {"aws.autoscaling", "aws.use_autoscaling_group"},
    {"aws.ec2_region", "aws.region"},
    {"aws.ec2_tags", "aws.instance_tags"},
    {"consul.domain", "consul.domain_suffix"},
    {"consul.svc_addr_nodename", "consul.svc_addr_use_nodename"},
    {"etcd.prefix", "etcd.key_prefix"},
};

/// Terms with these prefixes tune Erlang or RabbitMQ's processes, and have no key in rabbitmq.conf.
constexpr std::string_view kRuntimeTerms[] = {
    "aten.",
    "kernel.",
    "khepri.",
    "lager.",
    "mnesia.",
    "os_mon.",
    "osiris.",
    "ranch.",
    "sasl.",
    "syslog.",
    "amqp_client.gen_server_call_timeout",
    "amqp_client.prefer_ipv6",
    "amqp_client.writer_gc_threshold",
    "autocluster.autocluster_failure",
    "autocluster.autocluster_log_level",
    "autocluster.lock_wait_time",
    "autocluster.longname",
    "autocluster.startup_delay",
    "rabbit.autoheal_state_transition_timeout",
    "rabbit.backing_queue_module",
    "rabbit.channel_operation_timeout",
    "rabbit.channel_queue_cleanup_interval",
    "rabbit.channel_tick_interval",
    "rabbit.classic_queue_",
    "rabbit.credentials_obfuscation_fallback_secret",
    "rabbit.credit_flow_",
    "rabbit.dead_letter_worker_",
    "rabbit.default_consumer_prefetch",
    "rabbit.disk_monitor_",
    "rabbit.fhc_",
    "rabbit.forced_feature_flags_on_init",
    "rabbit.halt_on_upgrade_failure",
    "rabbit.mirroring_flow_control",
    "rabbit.mnesia_table_loading_timeout",
    "rabbit.msg_store_credit_disc_bound",
    "rabbit.msg_store_index_module",
    "rabbit.msg_store_io_batch_size",
    "rabbit.quorum_cluster_size",
    "rabbit.quorum_commands_soft_limit",
    "rabbit.release_series_eol_date",
    "rabbit.server_properties",
    "rabbit.slave_wait_timeout",
    "rabbit.ssl_apps",
    "rabbit.stream_",
    "rabbit.trace_vhosts",
    "rabbit.track_auth_attempt_source",
    "rabbit.tracking_execution_timeout",
    "rabbit.vhost_process_reconciliation_",
};

std::string key_of_path(std::string_view path) {
    const RenamedTerm* best = nullptr;
    const std::vector<RenamedTerm> terms = renamed_terms();
    for (const RenamedTerm& one : terms)
        if (path.starts_with(one.term) && (!best || one.term.size() > best->term.size()))
            best = &one;
    const auto is_runtime_term = [&](std::string_view term) {
        return path.starts_with(term) && (!best || term.size() > best->term.size());
    };
    if (std::ranges::any_of(kRuntimeTerms, is_runtime_term)) return fmt::format("runtime.{}", path);
    if (!best) return {};
    return std::string{best->key} + std::string{path.substr(best->term.size())};
}

}  // namespace

std::vector<RenamedTerm> renamed_terms() {
    std::vector<RenamedTerm> all(std::begin(kRenamed), std::end(kRenamed));
    for (const Feature* const one : features()) all.append_range(one->terms);
    return all;
}

bool is_unsupported_key(const std::string& key) {
    return find_unsupported(idle_keys(), key) || find_unsupported(refused_keys(), key);
}

bool is_key_prefix(const std::string& key) {
    const auto continues = [prefix = key + '.'](std::string_view pattern) {
        return pattern.starts_with(prefix);
    };
    return continues(kFormationPrefix) || is_key(key + ".1") ||
           std::ranges::any_of(key_rules(), continues, &KeyRule::pattern) ||
           std::ranges::any_of(idle_keys(), continues, &UnsupportedKey::pattern);
}

bool is_key(const std::string& given) {
    const std::string key = canonical_key(given);
    std::string name;
    return std::ranges::any_of(
               key_rules(), [&](const KeyRule& one) { return matches(one.pattern, key, name); }) ||
           discovery::check_key(key, "").known || is_own_key(key) || is_unsupported_key(key);
}

std::string key_of_term(const std::string& path) {
    std::string key = key_of_path(path);
    // Both "cluster_formation.etcd.etcd_host" and "cluster_formation.etcd_host" become
    // "cluster_formation.etcd.host".
    if (!key.starts_with(kFormationPrefix) || is_key(key)) return key;
    for (const std::string_view mechanism : {"etcd", "consul", "k8s", "aws"}) {
        const std::size_t at = key.find(fmt::format("{}_", mechanism));
        if (at == std::string::npos) continue;
        std::string name = fmt::format("{}.{}", mechanism, key.substr(at + mechanism.size() + 1));
        for (const RenamedTerm& one : kRenamedOfDiscovery)
            if (name == one.term) name = one.key;
        return std::string(kFormationPrefix) + name;
    }
    return key;
}

}  // namespace lvt::broker
