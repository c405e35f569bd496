// The x-delay header of messages for x-delayed-message exchanges.
#pragma once

#include "broker/core/message/message.h"

namespace lvt::broker {

/// Milliseconds, at most a thousand years, from a number of any kind or its digits; 0 where there is none, or it is not positive.
std::uint64_t delay_of(const Message& message);

/// Returns true if the message has the negative x-delay that after_delay() gives it.
bool was_delayed(const Message& message);

/// Returns the time at which the message is due, on the clock of its publication time.
std::uint64_t due_at_ms(const Message& message);

/// Returns a copy for another delay queue. It notes how long the message has waited by `now_ms`.
MessagePtr with_elapsed_delay(MessagePool& pool, const Message& message, std::uint64_t now_ms);

/// The same message with its x-delay negated, which tells consumers how long it waited and other such exchanges that it has.
MessagePtr after_delay(MessagePool& pool, const Message& message);

}  // namespace lvt::broker
