// Reads the arguments of a stream's consumer: where it starts, what it filters, and whether the
// stream remembers its offset.
#pragma once

#include "broker/core/queue/queue.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/method.h"

#include <cstdint>
#include <memory>

namespace lvt::broker {

/// A stream remembers the offsets of at most this many names.
inline constexpr std::size_t kOffsetNamesMax = 10'000;

/// Returns the cursor of a new consumer, or a 406 that names the accepted values. A start by time
/// is left in StreamPlace::from_ms. `now_ms` is the message clock.
amqp::AmqpResult<std::shared_ptr<StreamCursor>> make_cursor(
    const Queue& queue, const amqp::BasicConsume& method, std::uint64_t now_ms);

}  // namespace lvt::broker
