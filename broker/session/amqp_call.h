// Runs AMQP methods such as queue.declare on a new channel of an existing session.
#pragma once

#include "broker/session/core_session.h"

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

/// Receives the error that closed the channel; the methods after the failed one did not run.
/// Without an error, all methods have succeeded and their changes are durable.
using CallDone = std::function<void(const std::optional<amqp::AmqpError>&)>;

/// Each method must have one reply. `done` is called once, and never within this call.
void call_amqp(CoreSession& session, std::vector<amqp::Method> methods, CallDone done);

}  // namespace lvt::broker
