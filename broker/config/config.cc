#include "broker/config/config.h"

#include <algorithm>

namespace lvt::broker {

bool wants_cluster(const Config& config) {
    return std::ranges::any_of(config.cluster_formation, [](const auto& one) {
        return one.first == "cluster.listener" ||
               one.first == "cluster_formation.peer_discovery_backend" ||
               one.first.starts_with("cluster_formation.classic_config.nodes");
    });
}

const ProtocolPorts& Config::protocol(std::string_view name) const {
    static const auto* const kNone = new ProtocolPorts();
    const auto found = protocols.find(name);
    return found == protocols.end() ? *kNone : found->second;
}

}  // namespace lvt::broker
