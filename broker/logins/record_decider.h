// Looks up the tags and permissions of a user's record in the topology.
#pragma once

#include "broker/auth/access.h"
#include "broker/auth/principal.h"

#include <vector>

namespace lvt::broker {

class Topology;

/// Returns the principal's own tags, or else those of its record.
std::vector<Bytes> recorded_tags(const Topology& topology, const Principal& principal);

/// Returns a decider that follows the record's current permissions. A principal needs it if it has
/// tags that the record lacks.
std::shared_ptr<AccessDecider> make_record_decider(const Topology& topology, Bytes user);

}  // namespace lvt::broker
