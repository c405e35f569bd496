// Methods of AMQP that SQS's API calls for its clients: queue.declare, queue.delete and the like, each on a channel of its own.
#pragma once

#include "broker/sqs/queues/core_session.h"

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::sqs {

/// What ended the channel; the methods behind that one were not carried out. Nothing: all were answered, and what they changed is durable.
using CallDone = std::function<void(const std::optional<amqp::AmqpError>&)>;

/// Each method has one answer. `done` is called once, never within this call.
void call_amqp(CoreSession& session, std::vector<amqp::Method> methods, CallDone done);

}  // namespace lvt::sqs
