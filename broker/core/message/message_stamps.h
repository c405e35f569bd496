// Adds the time and the node's name to a published message, as RabbitMQ's message interceptors do.
#pragma once

#include "broker/config/core_rules.h"
#include "broker/core/message/message.h"

#include <cstdint>

namespace lvt::broker {

/// Returns a copy of the message with the stamps of `rules`. `now_ms` is the wall clock.
[[gnu::noinline]] MessagePtr with_stamps(
    MessagePool& pool, const Message& message, const CoreRules& rules, std::int64_t now_ms);

}  // namespace lvt::broker
