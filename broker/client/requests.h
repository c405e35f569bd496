// The jobs that have one result and a deadline: a call of a method, a get, a commit, and a retry.
#pragma once

#include "broker/client/engine.h"
#include "broker/client/source.h"

namespace lvt::api {

/// Sends a method such as queue.declare, and repeats it after a reconnect if that is harmless.
Abort start_call(Engine& engine, amqp::Method method, Finished<amqp::Method> done);

/// Asks the broker whether the queue is a stream. It needs a connection that is ready.
void ask_for_type(Engine& engine, const Bytes& queue, std::function<void(Result<bool>)> done);

/// Requeues the delivery after `delay`. Without one, its queue's back-off or its consumer's retry
/// delay applies.
void start_retry(
    Engine& engine, std::shared_ptr<Received> delivery, std::optional<Milliseconds> delay = {});

/// The channels of basic.get. Each queue has its own, since an error requeues all that a channel holds.
using GetSources = std::map<Bytes, std::shared_ptr<Source>>;

/// `done` gets null if the queue has stayed empty for `wait`.
Abort start_get(
    Engine& engine, GetSources& sources, Bytes queue, Milliseconds wait,
    Finished<std::shared_ptr<Received>> done);

struct Commit {
    std::vector<Outgoing> messages;
    /// All have the same source, which is transactional.
    std::vector<std::shared_ptr<Received>> deliveries;
};

/// If the transaction cannot be sent, its deliveries are dropped.
Abort start_commit(Engine& engine, Commit commit, Done done);

}  // namespace lvt::api
