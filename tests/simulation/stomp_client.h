// Clients that speak STOMP to the nodes' listeners. After a failure they try another node.
#pragma once

#include "tests/simulation/client.h"

namespace lvt::broker::sim {

/// It asks for a receipt for each message, or for the transaction that has the message.
std::unique_ptr<Client> make_stomp_publisher(
    const std::deque<Node>& nodes, Flow& flow, bool uses_transactions);

std::unique_ptr<Client> make_stomp_consumer(
    const std::deque<Node>& nodes, Bytes queue, Ledger& ledger);

}  // namespace lvt::broker::sim
