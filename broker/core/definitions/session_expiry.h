// How a declaration changes the x-expires of a queue (see RoleRules::changes_expiry).
#pragma once

#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

/// Returns the queue's own arguments, which an import may have set, with the declared x-expires.
inline amqp::Table with_expiry_of(const amqp::Table& declared, const QueueEntry& queue) {
    // An operator has declared such a queue to last.
    if (!queue.arguments.find("x-expires")) return declared;
    amqp::Table out;
    for (const auto& [name, value] : queue.arguments.view())
        if (name != "x-expires") out.add_value(name, value);
    if (const auto expires = declared.find("x-expires")) out.add_value("x-expires", *expires);
    return out;
}

/// The levels keep the result of an entry that an earlier version has written.
inline bool changes_session_expiry(
    const Topology& topology, const PutQueue& command, const QueueEntry& queue) {
    const QueueRole role = role_of(queue.name, command.arguments, queue.is_stream);
    // A clean member may have proposed a group's queue just after a persistent one.
    const bool may_change =
        rules_of(role).changes_expiry ||
        (role == QueueRole::clean_group && !topology.supports(FeatureLevel::v0_5));
    return may_change && command.uid.value() == 0 && command.durable && !command.exclusive &&
           queue.persistent && topology.supports(FeatureLevel::v0_4) &&
           changes_only_expiry(command.arguments, queue.arguments);
}

}  // namespace lvt::broker
