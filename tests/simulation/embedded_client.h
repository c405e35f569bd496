// Clients in the process of a node. They use the engine and the session of leveret::Client, without
// the calls that block. Each ends with its node's process, and starts again with the next one.
#pragma once

#include "tests/simulation/client.h"

namespace lvt::broker::sim {

/// It declares a durable queue, which lives at this node or in its shard.
std::unique_ptr<Client> make_declarer(const Node& node, Bytes queue, amqp::Table arguments);

std::unique_ptr<Client> make_embedded_publisher(const Node& node, Flow& flow);

std::unique_ptr<Client> make_embedded_consumer(
    const Node& node, const Bytes& queue, Ledger& ledger, bool uses_transactions);

/// It publishes each message of `from` to `to`, and acknowledges it, in one transaction.
std::unique_ptr<Client> make_embedded_worker(const Node& node, Bytes from, Bytes to);

}  // namespace lvt::broker::sim
