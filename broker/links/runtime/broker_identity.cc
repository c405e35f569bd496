#include "broker/links/runtime/broker_identity.h"

#include "broker/config/config.h"
#include "broker/links/transfer/boot_id.h"
#include "protocol/base/owned_fd.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <sstream>

namespace lvt::broker {

namespace {

/// Returns the rest of the file's first line that starts with this word, or an empty string.
std::string line_after(const std::string& path, const std::string& word) {
    std::ifstream file(path);
    for (std::string first, rest; file >> first >> std::ws && std::getline(file, rest);)
        if (first == word) return rest;
    return {};
}

/// Containers have the same path for different volumes, so the mount counts too (see proc(5)).
Bytes place_of_directory(const std::filesystem::path& path) {
    const OwnedFd directory(::open(path.c_str(), O_PATH | O_CLOEXEC));
    const std::string id =
        line_after(fmt::format("/proc/self/fdinfo/{}", directory.get()), "mnt_id:");
    const std::string mount = line_after("/proc/self/mountinfo", id);
    const std::size_t source = mount.find(" - ");
    if (source == std::string::npos) return {};
    std::string parent;
    std::string device;
    std::string root;
    std::istringstream(mount) >> parent >> device >> root;
    std::error_code error;
    const std::string inside = std::filesystem::canonical(path, error).string();
    return fmt::format("{} {}{}\n{}", device, root, mount.substr(source), inside);
}

/// A broker without a directory loses its data when it releases its port.
Bytes place_of_port(const std::vector<ListenAddress>& listeners) {
    std::error_code error;
    const std::string network = std::filesystem::read_symlink("/proc/self/ns/net", error).string();
    if (error || listeners.empty() || listeners.front().port == 0) return {};
    return fmt::format("{} {}:{}", network, listeners.front().host, listeners.front().port);
}

}  // namespace

BrokerIdentity broker_identity(const Config& config) {
    if (!config.shovel_identity.empty()) return {config.shovel_identity, true};
    const Bytes machine = boot_id();
    const Bytes place = config.data_dir.empty() ? place_of_port(config.listeners)
                                                : place_of_directory(config.data_dir);
    if (machine.empty() || place.empty()) return {};
    return {fmt::format(
        "{}\n{}\n{}\n{}", machine, place, config.node_name, config.server.cluster_name)};
}

}  // namespace lvt::broker
