// The names and arguments with which protocols and links declare their own queues. They are stored,
// so they must not change. Within the core, only role_of() reads them.
#pragma once

#include "protocol/amqp/table.h"

namespace lvt::broker {

/// The queues of MQTT's sessions and shared subscriptions have this prefix.
inline constexpr ByteView kSessionQueuePrefix = "mqtt-subscription-";
inline constexpr ByteView kSharedQueueSuffix = "-shared";
/// A shared subscription's queue has this x-expires until a persistent session joins it.
inline constexpr std::uint32_t kCleanGroupExpirySeconds = 30;

inline constexpr ByteView kFifoSuffix = ".fifo";

/// A link gives each of its queues this argument, with one of the following values.
inline constexpr ShortView kPurposeArgument = "x-internal-purpose";
inline constexpr ByteView kParkingPurpose = "parking";
inline constexpr ByteView kEventsPurpose = "events";
inline constexpr ByteView kShovelPurpose = "shovel";
inline constexpr ByteView kFederationPurpose = "federation";

/// The queue that a shovel declares for its src-exchange has this argument, and so has the exchange
/// that points at that queue.
inline constexpr ShortView kShovelNameArgument = "x-shovel-name";
inline constexpr ByteView kShovelQueuePrefix = "amq.gen-";
inline constexpr ByteView kShovelPointerPrefix = "shovel.";

/// Such an exchange is not exported, because it ends with its queue.
inline bool is_shovel_pointer(ByteView name, const amqp::Table& arguments) {
    return name.starts_with(kShovelPointerPrefix) && arguments.find(kShovelNameArgument);
}

}  // namespace lvt::broker
