#include "broker/management/json/global_parameters.h"

#include "broker/core/definitions/link_records.h"

#include <boost/json/parse.hpp>

namespace lvt::broker {

Bytes cluster_name(const Topology& topology, std::string_view configured) {
    const auto found = topology.global_parameters().find(kClusterNameParameter);
    if (found == topology.global_parameters().end()) return Bytes(configured);
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(found->second, error);
    if (error || !value.is_string()) return Bytes(configured);
    return Bytes(value.get_string());
}

Bytes advertised_cluster_name(
    const Topology& topology, std::string_view configured, std::string_view node_name) {
    if (!configured.empty() && configured != node_name) return cluster_name(topology, configured);
    const auto shared = topology.global_parameters().find(kDefaultClusterName);
    const bool is_set = shared != topology.global_parameters().end();
    return cluster_name(topology, is_set ? std::string_view(shared->second) : node_name);
}

}  // namespace lvt::broker
