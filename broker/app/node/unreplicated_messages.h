// Lists the messages that would be lost with this node's data, because no other node has them.
#pragma once

#include "broker/core/core.h"

#include <string>

namespace lvt::broker {

/// Returns "3 in queue 'a' in vhost '/', ..." for the first queues, or an empty string if there are
/// none. It skips exclusive queues, which end with their connections anyway.
[[nodiscard]] std::string describe_held_messages(const Core& core);

}  // namespace lvt::broker
