// LargeDeliveries bounds in bytes what consumers prefetch while the memory for unacknowledged
// messages is used up. With large messages, the kUnackedFree deliveries that each consumer may
// always have would raise the memory alarm, and block the results that workers must publish.
//
// A consumer that acknowledges in batches looks the same at first. So the bound ends for a queue
// that has waited for some seconds without any acknowledgement.
#pragma once

#include "broker/core/context/core_context.h"

#include <map>

namespace lvt::broker {

class LargeDeliveries {
public:
    explicit LargeDeliveries(CoreContext& core) : core_(core) {}

    /// Replaces ConsumerRound::next() while CoreContext::all_unacked has no credit.
    Consumer* next(Queue& queue);
    /// Runs the waiting queues again if there is credit, or if their time is over.
    void resume_queues() {
        if (!waits_.empty()) [[unlikely]]
            resume_due();
    }
    std::optional<Milliseconds> next_deadline() const;

private:
    struct Wait {
        /// The queue had counted this many acks when the wait began.
        std::uint64_t acks = 0;
        Milliseconds until{0};
        bool is_over = false;
    };

    void resume_due();

    CoreContext& core_;
    std::map<storage::QueueUid, Wait> waits_;
};

}  // namespace lvt::broker
