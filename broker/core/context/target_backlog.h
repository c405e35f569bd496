// Tells whether the copies that the broker makes for a queue stay on disk.
#pragma once

#include "broker/core/topology/topology.h"

namespace lvt::broker {

/// Returns true unless a copy for the queue is likely to leave the disk soon.
bool piles_up_in(const QueueEntry& target);

}  // namespace lvt::broker
