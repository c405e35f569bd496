// Retention: drops the oldest segments of a stream that is too large or too old.
#pragma once

#include "broker/core/context/core_context.h"

#include <optional>

namespace lvt::broker {

/// Returns the monotonic time at which the next segment becomes too old, if one ever does.
std::optional<Milliseconds> apply_retention(CoreContext& core, Queue& queue);
/// Drops all committed messages. Later messages continue with the next offset.
void drop_stream_messages(CoreContext& core, Queue& queue);

}  // namespace lvt::broker
