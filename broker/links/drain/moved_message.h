// Computes the fingerprint and the new properties of a message that a drain moves.
#pragma once

#include "broker/amqp_client/endpoint.h"

#include <cstdint>

namespace lvt::broker {

/// This header marks a message that an earlier drain may have moved already.
inline constexpr ByteView kMovedAgainHeader = "x-leveret-moved-again";

/// Returns a hash that all deliveries of a message from this queue share, and that different
/// messages practically never share. It ignores x-delivery-count, which a quorum queue adds on
/// redelivery.
std::uint64_t fingerprint_of(ByteView queue, const CarriedMessage& message);

/// Returns the properties for this broker: without x-delivery-count, and with kMovedAgainHeader if
/// `again` is set.
Bytes properties_here(ByteView properties, bool again);

}  // namespace lvt::broker
