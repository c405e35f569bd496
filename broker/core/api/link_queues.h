// Recognises the queues that links declare for themselves, to which special rules apply.
#pragma once

#include "protocol/amqp/table.h"

namespace lvt::broker {

inline constexpr ShortView kPurposeArgument = "x-internal-purpose";
/// Such a queue holds the only copy of undeliverable messages, so no policy may discard them.
inline constexpr ByteView kParkingPurpose = "parking";
/// Such a queue collects events for a shovel, so reading it needs the same tag as binding it.
inline constexpr ByteView kEventsPurpose = "events";
/// A link consumes on this channel, and renews its source's x-expires there while it waits.
inline constexpr std::uint16_t kLinkChannel = 1;

inline bool has_purpose(const amqp::Table& queue_arguments, ByteView purpose) {
    const auto found = queue_arguments.find(kPurposeArgument);
    return found && found->string() == purpose;
}

}  // namespace lvt::broker
