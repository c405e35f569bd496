// What would be lost with this node's data: the messages of its queues are nowhere else.
#pragma once

#include "broker/core/core.h"

#include <string>

namespace lvt::broker {

/// "3 in queue 'a' in vhost '/', ...", the first ones by name; empty: none. Exclusive queues go with their connections in any case.
[[nodiscard]] std::string describe_held_messages(const Core& core);

}  // namespace lvt::broker
