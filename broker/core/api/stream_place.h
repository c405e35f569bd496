// StreamPlace: the position of a stream's consumer. The client's node keeps it, so that the
// consumer continues at the next leader.
#pragma once

#include "storage/types.h"

#include <cstdint>

namespace lvt::broker {

struct StreamPlace {
    /// Keeps the remembered offset from passing a message that the client has requeued.
    void hold(storage::Seq seq) {
        if (held == 0 || seq < held) held = seq;
    }

    /// This is the seq of the next message to examine, or 0 if it is not known.
    storage::Seq next = 0;
    /// Unless it is 0, the consumer starts with the first message that arrived at or after it.
    std::uint64_t from_ms = 0;
    /// This is the lowest seq that the client has requeued, or 0.
    storage::Seq held = 0;
};

}  // namespace lvt::broker
