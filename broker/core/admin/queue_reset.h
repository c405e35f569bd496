// QueueReset drops every message that this node's queues hold, so that the next test begins with
// empty queues. Definitions, connections and consumers stay.
#pragma once

#include "broker/core/admin/administration.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/settlement.h"
#include "broker/core/stream/streams.h"

namespace lvt::broker {

class QueueReset {
public:
    QueueReset(
        CoreContext& core, Sessions& sessions, Paging& paging, Dispatcher& dispatcher,
        Settlement& settlement, Streams& streams, Administration& administration)
        : core_(core),
          sessions_(sessions),
          paging_(paging),
          dispatcher_(dispatcher),
          settlement_(settlement),
          streams_(streams),
          administration_(administration) {}

    void administer(AdminId id, const EmptyQueues& request);

private:
    void drop_unacknowledged();
    /// Returns false if some messages must be read from the store before they can be dropped.
    bool drop_waiting(Queue& queue);

    CoreContext& core_;
    Sessions& sessions_;
    Paging& paging_;
    Dispatcher& dispatcher_;
    Settlement& settlement_;
    Streams& streams_;
    Administration& administration_;
};

}  // namespace lvt::broker
