// These functions recognise the commands that can cost messages if they run late or unguarded.
#pragma once

#include "broker/core/api/command.h"

namespace lvt::broker {

inline bool is_conditional_deletion(const LaneCommand& command) {
    const auto* const deletion = method_as<amqp::QueueDelete>(command);
    return deletion && (deletion->if_empty || deletion->if_unused);
}

/// Returns true for a deletion, purge or unbind, and for a new consumer, whose end would delete an
/// auto-delete queue.
inline bool may_remove_messages(const LaneCommand& command) {
    return method_as<amqp::QueueDelete>(command) || method_as<amqp::QueuePurge>(command) ||
           method_as<amqp::QueueUnbind>(command) || method_as<amqp::ExchangeDelete>(command) ||
           method_as<amqp::ExchangeUnbind>(command) || std::holds_alternative<Consume>(command);
}

}  // namespace lvt::broker
