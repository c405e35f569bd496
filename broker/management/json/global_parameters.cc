#include "broker/management/json/global_parameters.h"

#include "broker/config/config.h"
#include "broker/core/definitions/link_records.h"
#include "protocol/base/parse_number.h"

#include <boost/json/parse.hpp>

#include <algorithm>

namespace lvt::broker {
namespace {

/// connection.start carries the name, and clients need not accept more than 4,096 bytes there.
constexpr std::size_t kAdvertisedNameBytesMax = 1024;

constexpr ByteView kLastBackupParameter("\0last_backup", sizeof "\0last_backup" - 1);

/// Cuts a long name, but not within a UTF-8 character.
Bytes as_advertised(Bytes name) {
    std::size_t size = std::min(name.size(), kAdvertisedNameBytesMax);
    while (size > 0 && (static_cast<unsigned char>(name[size]) & 0xC0U) == 0x80U) --size;
    name.resize(size);
    return name;
}

}  // namespace

PutGlobalParameter note_backup(Milliseconds time) {
    return {Bytes(kLastBackupParameter), std::to_string(time.count() / 1000)};
}

std::uint64_t last_backup_time(const Topology& topology) {
    const auto found = topology.global_parameters().find(kLastBackupParameter);
    if (found == topology.global_parameters().end()) return 0;
    return parse_number<std::uint64_t>(found->second).value_or(0);
}

Bytes cluster_name(const Topology& topology, std::string_view configured) {
    const auto found = topology.global_parameters().find(kClusterNameParameter);
    if (found == topology.global_parameters().end()) return Bytes(configured);
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(found->second, error);
    if (error || !value.is_string()) return Bytes(configured);
    return Bytes(value.get_string());
}

Bytes advertised_cluster_name(const Topology& topology, const Config& config) {
    const std::string& configured = config.server.cluster_name;
    const auto is_default_name = [](const Setting& one) {
        return one.key == "cluster_name" && one.source == "default";
    };
    const auto shared = topology.global_parameters().find(kDefaultClusterName);
    if (shared != topology.global_parameters().end() &&
        (configured.empty() || std::ranges::any_of(config.settings, is_default_name)))
        return as_advertised(cluster_name(topology, shared->second));
    return as_advertised(
        cluster_name(topology, configured.empty() ? config.node_name : configured));
}

}  // namespace lvt::broker
