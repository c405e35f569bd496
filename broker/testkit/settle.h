// Waits until the nodes have nothing left to do, and moves the clock from deadline to deadline.
//
// The nodes are inspected one after the other. Work could slip between two of them, so a state
// counts only if the next round finds it again and no counter of activity has changed.
#pragma once

#include "broker/testkit/kit_state.h"
#include "broker/testkit/request.h"

#include <optional>
#include <vector>

namespace lvt::testkit {

struct SettleOptions {
    static SettleOptions read(Request& request);

    /// Without it, only the nodes' own work counts, and clients may hold messages.
    bool includes_clients = true;
    bool ignores_auto_ack = false;
    /// Without it, a queue with messages waits for a consumer that a fault has taken away.
    bool ignores_lost_consumers = false;
    /// It does not wait for a lost shovel or federation link, whose delay may need the clock to move.
    bool ignores_lost_links = false;
    /// These queues must have no message, even if they have no consumer.
    std::vector<Bytes> empty = {};
    Milliseconds timeout{5000};
};

std::vector<NodeStatus> inspect_nodes(KitState& kit);
/// Lets the nodes handle what clients have sent so far. It does not wait for a flood to end.
void read_input(KitState& kit);
/// Sets `next_deadline_in`, unless it is null or the answer is an error.
Answer wait_until_settled(
    KitState& kit, const SettleOptions& options,
    std::optional<Milliseconds>* next_deadline_in = nullptr);
/// Requires that the clock is frozen. The answer has the number of `steps`.
Answer advance_clock(KitState& kit, Milliseconds duration, const SettleOptions& options);

}  // namespace lvt::testkit
