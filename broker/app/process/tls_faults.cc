#include "broker/app/process/tls_faults.h"

#include "broker/config/load/load_config.h"
#include "broker/net/tls/tls_context.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace lvt::broker {
namespace {

std::vector<const TlsConfig*> tls_in_use(const Config& config) {
    std::vector<const TlsConfig*> all;
    if (!config.tls_listeners.empty()) all.push_back(&config.tls);
    for (const auto& [name, ports] : config.protocols)
        for (const ProtocolListener& one : ports.listeners)
            if (one.tls) all.push_back(one.is_web ? &ports.web_tls : &config.tls);
    for_each_http_ports(config, [&](const std::string&, const HttpPorts& ports) {
        if (ports.tls_listener) all.push_back(&ports.tls);
    });
    if (wants_cluster(config)) all.push_back(&config.link_tls.tls);
    return all;
}

/// Each text begins with its key.
std::vector<std::string> faults_of_files(const TlsConfig& tls) {
    std::vector<std::string> faults;
    for (const auto& [name, file] :
         {std::pair("cacertfile", tls.cacertfile),
          std::pair("certfile", tls.identity.certfile),
          std::pair("keyfile", tls.identity.keyfile)})
        if (!file.empty() && ::access(file.c_str(), R_OK) != 0)
            faults.push_back(
                fmt::format("{}.{}: {}: {}", tls.key, name, file.string(), std::strerror(errno)));
    if (!faults.empty() || tls.identity.certfile.empty()) return faults;
    if (const auto context = make_ssl_context(tls); context.has_error())
        faults.push_back(context.error().message);
    return faults;
}

}  // namespace

void add_tls_faults(const Config& config, std::vector<std::string>& faults) {
    for (const TlsConfig* const tls : tls_in_use(config)) {
        for (const std::string& fault : faults_of_files(*tls)) {
            const std::string key = fault.substr(0, fault.find(' '));
            if (std::ranges::none_of(faults, [&](const auto& one) { return one.contains(key); }))
                faults.push_back(with_source({ErrorKind::invalid, fault}, config.settings).message);
        }
    }
}

}  // namespace lvt::broker
