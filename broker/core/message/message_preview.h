// What somebody sees who looks at a queue's messages and takes none.
#pragma once

#include "broker/core/message/message.h"
#include "storage/types.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace lvt::broker {

struct MessagePreview {
    /// Where it stands: ascending in the order in which messages came. It keeps its position, over a restart too where it is persistent.
    storage::Seq position = 0;
    /// As a client would get it; a long one that a tail keeps is cut short.
    MessagePtr message;
    std::uint64_t body_bytes = 0;
    /// Hand-outs so far.
    std::uint32_t delivery_count = 0;
    bool redelivered = false;
};

struct MessagePreviews {
    std::vector<MessagePreview> messages;
    /// Where to look next; nothing: that was all.
    std::optional<storage::Seq> next;
    /// How many were looked at.
    std::uint64_t scanned = 0;
};

}  // namespace lvt::broker
