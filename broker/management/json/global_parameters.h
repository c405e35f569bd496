// Global parameters that mean something to the broker.
#pragma once

#include "broker/core/topology/topology.h"

#include <string_view>

namespace lvt::broker {

struct Config;

/// Of the broker's own parameters, which nobody is shown; they begin with a zero, and stand before all others.
inline bool is_of_broker(ByteView parameter) { return parameter.starts_with('\0'); }
/// Calls visit(name, value) for those that users have set.
template <class Visit>
void for_each_parameter_of_users(const Topology& topology, Visit&& visit) {
    const auto& all = topology.global_parameters();
    for (auto at = all.lower_bound(ByteView("\1")); at != all.end(); ++at)
        visit(at->first, at->second);
}

inline constexpr ByteView kClusterTagsParameter = "cluster_tags";
inline constexpr std::string_view kClusterNameParameter = "cluster_name";

/// Returns the command that records a complete backup at this wall time.
[[nodiscard]] PutGlobalParameter note_backup(Milliseconds time);
/// Returns the Unix time of the last such backup in seconds, or 0.
[[nodiscard]] std::uint64_t last_backup_time(const Topology& topology);

/// What administrators have set, or what the configuration says.
[[nodiscard]] Bytes cluster_name(const Topology& topology, std::string_view configured);
/// Returns the name that AMQP clients are told and that federation links use. It is the same on
/// all nodes once an upstream has started, even if the cluster has not been named.
[[nodiscard]] Bytes advertised_cluster_name(const Topology& topology, const Config& config);

}  // namespace lvt::broker
