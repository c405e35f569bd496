// The jobs that have one result and a deadline: a call of a method, a get, and a commit.
#pragma once

#include "broker/client/engine.h"
#include "broker/client/source.h"

namespace lvt::api {

/// Sends a method such as queue.declare, and repeats it after a reconnect if that is harmless.
void start_call(
    Engine& engine, amqp::Method method, std::function<void(Result<amqp::Method>)> done);

/// The channels of basic.get. Each queue has its own, since an error requeues all that a channel holds.
using GetSources = std::map<Bytes, std::shared_ptr<Source>>;

/// `done` gets null if the queue has stayed empty for `wait`.
void start_get(
    Engine& engine, GetSources& sources, Bytes queue, Milliseconds wait,
    std::function<void(Result<std::unique_ptr<Received>>)> done);

struct Commit {
    std::vector<Outgoing> messages;
    /// All have the same source, which is transactional.
    std::vector<std::unique_ptr<Received>> deliveries;
};

/// If the transaction cannot be sent, its deliveries are dropped.
void start_commit(Engine& engine, Commit commit, Done done);

}  // namespace lvt::api
