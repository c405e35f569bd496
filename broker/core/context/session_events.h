// These functions add the events of logins, connections, channels and consumers. They do nothing
// unless something is bound to the event exchange.
#pragma once

#include "broker/core/context/event_log.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

/// `refusal` is empty if the login has succeeded.
void log_login_event(EventLog& log, const LoginRequest& request, ByteView refusal);
/// These two require that the session has a virtual host. They skip the broker's own sessions.
void log_connection_event(EventLog& log, const SessionState& session, bool created);
void log_channel_event(EventLog& log, const ChannelState& channel, bool created);
/// Requires that the consumer has a queue.
void log_consumer_event(EventLog& log, const Consumer& consumer, bool created);

}  // namespace lvt::broker
