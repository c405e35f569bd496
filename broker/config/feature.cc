#include "broker/config/feature.h"

#include "protocol/base/assert.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>

// The build sets this to the options that are off, separated by spaces.
#ifndef LEVERET_LEFT_OUT
#define LEVERET_LEFT_OUT ""
#endif

namespace lvt::broker {
namespace {

struct InstalledFeatures {
    std::vector<const Feature*> list;
    /// Tables of keys and verbs are built from the list once.
    std::atomic<bool> is_in_use{false};
};

/// The threads of an embedded broker may outlive the destructors of static objects.
InstalledFeatures& installed_features() {
    static auto* const kInstalled = new InstalledFeatures();
    return *kInstalled;
}

}  // namespace

void install_features(std::vector<const Feature*> list) {
    ASSERT(!installed_features().is_in_use);
    installed_features().list = std::move(list);
}

std::span<const Feature* const> features() {
    installed_features().is_in_use = true;
    return installed_features().list;
}

const Feature* find_protocol(std::string_view name) {
    for (const Feature* const one : features())
        if (one->protocol && one->name == name) return one;
    return nullptr;
}

std::string listener_name_of(std::string_view asked) {
    const std::string_view stem = asked.substr(0, asked.size() - 1);
    return asked.ends_with('s') && find_protocol(stem) ? fmt::format("{}/ssl", stem)
                                                       : std::string(asked);
}

bool is_built(std::string_view option) {
    const std::string_view left_out = " " LEVERET_LEFT_OUT " ";
    return option.empty() || left_out.find(fmt::format(" {} ", option)) == std::string_view::npos;
}

std::string missing_part(std::string_view option) {
    const auto found = std::ranges::find(features(), option, &Feature::option);
    ASSERT(found != features().end());
    return fmt::format("this broker has no {}: it was built with {}=OFF", (*found)->title, option);
}

std::string discovery_hint(std::string_view key) {
    if (!key.starts_with("cluster_formation.") || is_built("LEVERET_DISCOVERY")) return {};
    return fmt::format(" ({})", missing_part("LEVERET_DISCOVERY"));
}

std::vector<ConfiguredPort> ports_of(const Feature& feature, const Config& config) {
    std::vector<ConfiguredPort> out;
    for (const ProtocolListener& one : config.protocol(feature.name).listeners)
        out.push_back({one.key, one.address});
    for_each_http_ports(config, [&](const std::string& name, const HttpPorts& ports) {
        if (name != feature.name) return;
        if (ports.listener) out.push_back({name + ".tcp.port", *ports.listener});
        if (ports.tls_listener) out.push_back({name + ".ssl.port", *ports.tls_listener});
    });
    return out;
}

Result<void> check_features(const Config& config) {
    for (const Feature* const one : features()) {
        if (is_built(one->option)) continue;
        if (const std::vector<ConfiguredPort> ports = ports_of(*one, config); !ports.empty())
            return Error{ErrorKind::invalid, ports.front().key + ": " + missing_part(one->option)};
    }
    return {};
}

}  // namespace lvt::broker
