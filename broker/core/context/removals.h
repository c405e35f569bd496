// These functions recognise the commands that can cost messages if they run late or unguarded.
#pragma once

#include "broker/core/api/command.h"

namespace lvt::broker {

class Topology;
struct SessionState;

inline bool is_conditional_deletion(const LaneCommand& command) {
    const auto* const deletion = method_as<amqp::QueueDelete>(command);
    return deletion && (deletion->if_empty || deletion->if_unused);
}

/// Returns true for the deletion of a queue, an exchange or a binding.
inline bool deletes_definition(const LaneCommand& command) {
    return method_as<amqp::QueueDelete>(command) || method_as<amqp::QueueUnbind>(command) ||
           method_as<amqp::ExchangeDelete>(command) || method_as<amqp::ExchangeUnbind>(command);
}

/// Returns true for a deletion, purge or unbind, and for a new consumer, whose end would delete an
/// auto-delete queue.
inline bool may_remove_messages(const LaneCommand& command) {
    return deletes_definition(command) || method_as<amqp::QueuePurge>(command) ||
           std::holds_alternative<Consume>(command);
}

/// Returns true if the end of the connection counts as its last removal, because an exclusive or
/// auto-delete queue, or the message of an auto-ack get, goes with it. This does not hold if it has
/// acks left, because a hurried publish could lose the result of the job that they remove.
bool ends_with_removal(const Topology& topology, const SessionState& session);

}  // namespace lvt::broker
