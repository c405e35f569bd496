// Which new queues several nodes keep. The whole cluster agrees on it, by a global parameter.
#pragma once

#include "broker/core/topology/topology.h"

#include <optional>

namespace lvt::broker {

/// Its value is one of the words of the key cluster.replicate, as JSON.
inline constexpr ByteView kReplicateParameter = "cluster_replicate";

ByteView name_of(Replicate value);
PutGlobalParameter replicate_parameter(Replicate value);
/// Nothing where it is no such value.
std::optional<Replicate> read_replicate(ByteView parameter);

/// The command sets Replicate::policy. Nodes of earlier versions refuse it, and with it all that a change of definitions says behind it.
bool makes_policy_decide(const MetadataCommand& command);

/// Nothing where the cluster has not agreed on any: one that an earlier version founded, or that begins.
std::optional<Replicate> agreed_replicate(const Topology& topology);
/// What the cluster agreed on, or else what this node's file says.
Replicate replicate_in_force(const Topology& topology, std::optional<Replicate> of_file);

}  // namespace lvt::broker
