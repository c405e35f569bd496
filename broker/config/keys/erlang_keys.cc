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
    {"rabbit.num_tcp_acceptors", "num_acceptors.tcp"},
    {"rabbit.num_ssl_acceptors", "num_acceptors.ssl"},
    {"rabbit.writer_gc_threshold", "socket_writer.gc_threshold"},
    {"rabbit.product_", "product."},
    {"rabbit.msg_store_shutdown_timeout", "message_store_shutdown_timeout"},
    {"rabbit.log_root", "log.dir"},
    {"rabbit.log.file.file", "log.file"},
    {"rabbit.log.console.enabled", "log.console"},
    {"rabbit.log.categories.", "log."},
    {"rabbit.definitions.local_path", "definitions.local.path"},
    {"rabbit.cluster_formation.peer_discovery_", "cluster_formation."},
    {"rabbit.cluster_formation.peer_discovery_backend", "cluster_formation.peer_discovery_backend"},
    {"rabbit.cluster_formation.node_cleanup.cleanup_", "cluster_formation.node_cleanup."},
    {"rabbitmq_management.", "management."},
    {"rabbitmq_management.tcp_config", "management.tcp"},
    {"rabbitmq_management.tcp_config.cowboy_opts", "management.tcp"},
    {"rabbitmq_management.ssl_config", "management.ssl"},
    {"rabbitmq_management.ssl_config.cowboy_opts", "management.ssl"},
    {"rabbitmq_management.listener.cowboy_opts", "management.listener.server"},
    {"rabbitmq_management.cors_", "management.cors."},
    {"rabbitmq_management.disable_management_stats", "management.disable_stats"},
    {"rabbitmq_management.management_db_cache_multiplier", "management.db_cache_multiplier"},
    {"rabbitmq_management_agent.", "management_agent."},
    {"rabbitmq_prometheus.", "prometheus."},
    {"rabbitmq_prometheus.tcp_config", "prometheus.tcp"},
    {"rabbitmq_prometheus.tcp_config.cowboy_opts", "prometheus.tcp"},
    {"rabbitmq_prometheus.ssl_config", "prometheus.ssl"},
    {"rabbitmq_stream.", "stream."},
    {"rabbitmq_amqp1_0.", "amqp1_0."},
    {"rabbitmq_auth_backend_cache.", "auth_cache."},
    {"rabbitmq_auth_backend_http.", "auth_http."},
    {"rabbitmq_auth_backend_http.ssl_options.server_name_indication", "auth_http.ssl_options.sni"},
    {"rabbitmq_auth_backend_ldap.", "auth_ldap."},
    {"rabbitmq_auth_backend_ldap.ssl_options.server_name_indication", "auth_ldap.ssl_options.sni"},
    {"rabbitmq_auth_backend_ldap.pool_size", "auth_ldap.connection_pool_size"},
    {"rabbitmq_auth_backend_ldap.vhost_access_query", "auth_ldap.queries.vhost_access"},
    {"rabbitmq_auth_backend_ldap.resource_access_query", "auth_ldap.queries.resource_access"},
    {"rabbitmq_auth_backend_ldap.topic_access_query", "auth_ldap.queries.topic_access"},
    {"rabbitmq_auth_backend_ldap.tag_queries", "auth_ldap.queries.tags"},
    {"rabbitmq_auth_backend_oauth2.", "auth_oauth2."},
    {"rabbitmq_event_exchange.", "event_exchange."},
    {"rabbitmq_federation.", "federation."},
    {"rabbitmq_shovel.", "shovel."},
    {"rabbitmq_tracing.", "tracing."},
    {"rabbitmq_aws.", "aws."},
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

std::string key_of_path(std::string_view path) {
    const RenamedTerm* best = nullptr;
    const auto search = [&](std::span<const RenamedTerm> terms) {
        for (const RenamedTerm& one : terms)
            if (path.starts_with(one.term) && (!best || one.term.size() > best->term.size()))
                best = &one;
    };
    search(kRenamed);
    for (const Feature* const one : features()) search(one->terms);
    if (!best) return {};
    return std::string{best->key} + std::string{path.substr(best->term.size())};
}

}  // namespace

bool is_idle_key(const std::string& key) {
    std::string name;
    const auto matches_key = [&](std::string_view pattern) { return matches(pattern, key, name); };
    return !backend_of_key(key).empty() ||
           std::ranges::any_of(idle_keys(), matches_key, &IdleKey::pattern) ||
           std::ranges::any_of(later_parts(), [&](const LaterPart& part) {
               return std::ranges::any_of(part.patterns, matches_key);
           });
}

bool is_key(const std::string& given) {
    const std::string key = canonical_key(given);
    std::string name;
    return std::ranges::any_of(
               key_rules(), [&](const KeyRule& one) { return matches(one.pattern, key, name); }) ||
           discovery::check_key(key, "").known ||
           (!key.starts_with("cluster_formation.") && is_idle_key(key));
}

std::string key_of_term(const std::string& path) {
    std::string key = key_of_path(path);
    // Both "cluster_formation.etcd.etcd_host" and "cluster_formation.etcd_host" become
    // "cluster_formation.etcd.host".
    if (!key.starts_with(kFormationPrefix) || is_key(key)) return key;
    for (const std::string_view mechanism : {"etcd", "consul", "k8s", "aws"}) {
        const std::size_t at = key.find(fmt::format("{}_", mechanism));
        if (at != std::string::npos)
            return fmt::format(
                "{}{}.{}", kFormationPrefix, mechanism, key.substr(at + mechanism.size() + 1));
    }
    return key;
}

}  // namespace lvt::broker
