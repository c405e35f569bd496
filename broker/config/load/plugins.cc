#include "broker/config/load/plugins.h"

#include "broker/config/host/text_file.h"
#include "broker/config/load/image.h"
#include "broker/config/syntax/erlang_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

namespace lvt::broker {

namespace {

constexpr std::size_t kPluginsFileBytesMax = std::size_t{64} * 1024;
constexpr std::string_view kDiscoveryCommon = "rabbitmq_peer_discovery_common";

constexpr BuiltInPlugin kBuiltIn[] = {
    {"autocluster"},
    {"rabbitmq_auth_mechanism_ssl"},
    {"rabbitmq_consistent_hash_exchange"},
    {"rabbitmq_delayed_message_exchange"},
    {"rabbitmq_event_exchange"},
    {"rabbitmq_exchange_federation", "rabbitmq_federation_common"},
    {"rabbitmq_federation"},
    {"rabbitmq_federation_common"},
    {"rabbitmq_federation_management", "rabbitmq_federation"},
    {"rabbitmq_federation_prometheus", "rabbitmq_federation"},
    {"rabbitmq_management", "rabbitmq_management_agent"},
    {"rabbitmq_management_agent", "rabbitmq_web_dispatch"},
    {"rabbitmq_peer_discovery_aws", kDiscoveryCommon},
    {kDiscoveryCommon},
    {"rabbitmq_peer_discovery_consul", kDiscoveryCommon},
    {"rabbitmq_peer_discovery_etcd", kDiscoveryCommon},
    {"rabbitmq_peer_discovery_k8s", kDiscoveryCommon},
    {"rabbitmq_prometheus", "rabbitmq_management_agent"},
    {"rabbitmq_queue_federation", "rabbitmq_federation_common"},
    {"rabbitmq_random_exchange"},
    {"rabbitmq_shovel"},
    {"rabbitmq_shovel_management", "rabbitmq_shovel"},
    {"rabbitmq_shovel_prometheus", "rabbitmq_shovel"},
    {"rabbitmq_web_dispatch"},
};

struct MissingPlugin {
    /// A part of the plugin's name. The first that is found counts.
    std::string_view word;
    std::string_view what;
};
constexpr std::string_view kOnlyAmqp = "clients speak only AMQP 0-9-1";
constexpr MissingPlugin kMissingPlugins[] = {
    {"management", "the HTTP API has no pages and modules of others"},
    {"mqtt", kOnlyAmqp},
    {"stomp", kOnlyAmqp},
    {"stream", kOnlyAmqp},
    {"amqp1_0", kOnlyAmqp},
    {"jms", kOnlyAmqp},
    {"auth_backend", "users are those of the broker itself"},
    {"trust_store", "certificates are trusted by ssl_options.cacertfile alone"},
    {"exchange", "exchanges of this type cannot be declared"},
    {"sharding", "queues are not sharded"},
    {"tracing", "rabbitmqctl trace_on publishes to amq.rabbitmq.trace, and no files are written"},
};

}  // namespace

std::span<const BuiltInPlugin> built_in_plugins() { return kBuiltIn; }

const BuiltInPlugin* find_built_in_plugin(std::string_view name) {
    const auto* const found = std::ranges::find(kBuiltIn, name, &BuiltInPlugin::name);
    return found == std::end(kBuiltIn) ? nullptr : found;
}

std::string_view missing_without(std::string_view plugin) {
    if (find_built_in_plugin(plugin)) return {};
    for (const MissingPlugin& one : kMissingPlugins)
        if (plugin.find(one.word) != std::string_view::npos) return one.what;
    return "nothing does its work";
}

std::filesystem::path enabled_plugins_file(
    const std::map<std::string, std::string>& environment, const std::filesystem::path& data_dir) {
    const auto named = environment.find("RABBITMQ_ENABLED_PLUGINS_FILE");
    if (named != environment.end() && !named->second.empty()) return named->second;
    const Image image;
    return (image.is_here() ? image.config_directory() : data_dir) / "enabled_plugins";
}

Result<PluginNames> read_enabled_plugins(const std::filesystem::path& file) {
    PluginNames plugins;
    if (std::error_code error; !std::filesystem::exists(file, error)) {
        for (const BuiltInPlugin& one : kBuiltIn) plugins.emplace(one.name);
        return plugins;
    }
    const Result<std::string> text = read_text_file(file, kPluginsFileBytesMax);
    if (text.has_error()) return text.error();
    if (text->find_first_not_of(" \t\r\n") == std::string::npos) return plugins;
    const Result<ErlangTerm> list = parse_erlang_term(*text);
    if (list.has_error())
        return Error{ErrorKind::invalid, fmt::format("{}:{}", file.string(), list.error().message)};
    if (list->kind != ErlangTerm::Kind::list ||
        !std::ranges::all_of(list->items, &ErlangTerm::is_scalar))
        return Error{ErrorKind::invalid, file.string() + ": expected a list of plugin names"};
    for (const ErlangTerm& name : list->items) plugins.insert(name.text);
    return plugins;
}

Result<void> write_enabled_plugins(const std::filesystem::path& file, const PluginNames& plugins) {
    // The file is rewritten in place, because it may be a mount point and must keep its owner.
    std::ofstream out(file);
    out << fmt::format("[{}].\n", fmt::join(plugins, ",")) << std::flush;
    if (out) return {};
    return Error{
        ErrorKind::io, fmt::format("cannot write to {}: {}", file.string(), std::strerror(errno))};
}

}  // namespace lvt::broker
