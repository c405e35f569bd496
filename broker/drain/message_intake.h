// MessageIntake assembles the deliveries of one channel from their frames.
#pragma once

#include "protocol/amqp/frame.h"
#include "protocol/amqp/method.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <cstdint>

namespace lvt::broker {

/// This header marks a message that an earlier drain may have moved already.
inline constexpr ByteView kMovedAgainHeader = "x-leveret-moved-again";

struct IncomingMessage {
    amqp::BasicDeliver delivery;
    /// The properties are in wire format, and have been validated.
    Bytes properties;
    Bytes body;
};

class MessageIntake {
public:
    void begin(amqp::BasicDeliver&& delivery);
    /// Adds a header or body frame. Returns whether the message is complete. A complete message
    /// stays available until the next begin().
    Result<bool> add(const amqp::Frame& frame);
    const IncomingMessage& message() const { return message_; }

private:
    IncomingMessage message_;
    std::uint64_t body_bytes_ = 0;
};

/// Returns a hash that all deliveries of a message from this queue share, and that different
/// messages practically never share. It ignores x-delivery-count, which a quorum queue adds on
/// redelivery.
std::uint64_t fingerprint_of(ByteView queue, const IncomingMessage& message);

/// Returns the properties for this broker: without x-delivery-count, and with kMovedAgainHeader if
/// `again` is set.
Bytes properties_here(ByteView properties, bool again);

}  // namespace lvt::broker
