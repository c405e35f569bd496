// The role that a node has in its group at the moment.
#pragma once

#include <cstdint>

namespace lvt::cluster {

enum class GroupState : std::uint8_t { follower, candidate, leader };

}  // namespace lvt::cluster
