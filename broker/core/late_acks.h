// LateAcks: settles messages of replicated queues that a client has acknowledged to the node that served them before, wherever they are by now.
#pragma once

#include "broker/core/core_context.h"
#include "broker/core/peer_item.h"

#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class Sessions;
class Settlement;

class LateAcks {
public:
    LateAcks(CoreContext& core, Sessions& sessions, Settlement& settlement)
        : core_(core), sessions_(sessions), settlement_(settlement) {}

    /// Most are settled already. False where one stays: it is in a page, or on its way to another queue.
    bool settle(const std::vector<storage::TargetRun>& acked);

private:
    using Messages = std::set<std::pair<storage::QueueUid, storage::Seq>>;

    /// False where the queue does not have it.
    bool settle_in_queue(Queue& queue, storage::Seq seq);
    /// Those that other clients have got since; they are taken out of `messages`.
    void settle_in_hand(Messages& messages);

    CoreContext& core_;
    Sessions& sessions_;
    Settlement& settlement_;
};

}  // namespace lvt::broker
