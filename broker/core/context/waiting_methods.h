// These functions inspect the commands that wait in a connection, to decide how its close treats
// them.
#pragma once

#include "broker/core/context/session_state.h"

#include <algorithm>

namespace lvt::broker {

/// Returns the command's method if it has this type, and otherwise null.
template <class Method>
const Method* method_as(const LaneCommand& command) {
    const auto* const perform = std::get_if<Perform>(&command);
    return perform ? std::get_if<Method>(perform->method.get()) : nullptr;
}

/// Returns true if an AMQP client has gone before its purge or deletion is done. If its close
/// waited, that method would take the messages of the next program.
inline bool has_abandoned_removal(const SessionState& session) {
    if (session.protocol != kAmqpProtocol || session.stats->awaits_close_ok) return false;
    const auto is_removal = [](const LaneCommand& command) {
        return method_as<amqp::QueuePurge>(command) || method_as<amqp::QueueDelete>(command);
    };
    return std::ranges::any_of(session.channels, [&](const auto& one) {
        const RemoteChannel* const remote = one.second->remote.get();
        return (remote && remote->asked && remote->again && is_removal(*remote->again)) ||
               std::ranges::any_of(one.second->deferred, is_removal);
    });
}

}  // namespace lvt::broker
