#include "broker/config/load/plugins.h"

#include "broker/config/host/text_file.h"
#include "broker/config/load/image.h"
#include "broker/config/syntax/erlang_parser.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

namespace lvt::broker {

namespace {

constexpr std::size_t kPluginsFileBytesMax = std::size_t{64} * 1024;

/// Every build has these. The others belong to optional parts.
constexpr BuiltInPlugin kCorePlugins[] = {
    {"rabbitmq_auth_mechanism_ssl"},
    {"rabbitmq_consistent_hash_exchange"},
    {"rabbitmq_delayed_message_exchange"},
    {"rabbitmq_event_exchange"},
    {"rabbitmq_message_deduplication"},
    {"rabbitmq_random_exchange"},
};

struct MissingPlugin {
    /// A part of the plugin's name. The first that is found counts.
    std::string_view word;
    std::string_view what;
};
constexpr std::string_view kMissingProtocols = "no listener speaks AMQP 1.0 or the stream protocol";
constexpr MissingPlugin kMissingPlugins[] = {
    {"management", "the HTTP API has no pages and modules of others"},
    {"examples", "no example pages are served"},
    {"stream", kMissingProtocols},
    {"amqp1_0", kMissingProtocols},
    {"jms", kMissingProtocols},
    {"auth_backend", "auth_backends takes only internal, http, ldap, oauth2 and cache"},
    {"trust_store", "the broker trusts only ssl_options.cacertfile"},
    {"exchange", "exchanges of this type cannot be declared"},
    {"sharding", "queues are not sharded"},
    {"tracing", "rabbitmqctl trace_on publishes to amq.rabbitmq.trace, and no files are written"},
};

}  // namespace

std::span<const BuiltInPlugin> built_in_plugins() {
    static const std::vector<BuiltInPlugin> kAll = [] {
        std::vector<BuiltInPlugin> all(std::begin(kCorePlugins), std::end(kCorePlugins));
        for (const Feature* const one : features())
            if (is_built(one->option))
                all.insert(all.end(), one->plugins.begin(), one->plugins.end());
        std::ranges::sort(all, {}, &BuiltInPlugin::name);
        return all;
    }();
    return kAll;
}

const BuiltInPlugin* find_built_in_plugin(std::string_view name) {
    const std::span<const BuiltInPlugin> all = built_in_plugins();
    const auto found = std::ranges::find(all, name, &BuiltInPlugin::name);
    return found == all.end() ? nullptr : &*found;
}

std::string missing_without(std::string_view plugin) {
    if (find_built_in_plugin(plugin)) return {};
    for (const Feature* const one : features())
        if (std::ranges::count(one->plugins, plugin, &BuiltInPlugin::name) > 0)
            return missing_part(one->option);
    for (const MissingPlugin& one : kMissingPlugins)
        if (plugin.find(one.word) != std::string_view::npos) return std::string(one.what);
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
        // Dependencies are only implied. A tool disables every named plugin that it does not want,
        // and disabling a dependency would take the wanted plugin with it.
        for (const BuiltInPlugin& one : built_in_plugins())
            if (!one.opens_port &&
                std::ranges::count(built_in_plugins(), one.name, &BuiltInPlugin::dependency) == 0)
                plugins.emplace(one.name);
        return plugins;
    }
    LVT_TRY_ASSIGN(const std::string text, read_text_file(file, kPluginsFileBytesMax));
    if (text.find_first_not_of(" \t\r\n") == std::string::npos) return plugins;
    const Result<ErlangTerm> list = parse_erlang_term(text);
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
