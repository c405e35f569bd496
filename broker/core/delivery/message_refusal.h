// Queues that have no room for a message and say so (reject-publish).
#pragma once

#include "broker/core/queue/queue.h"

#include <algorithm>
#include <memory>
#include <vector>

namespace lvt::broker {

/// Null where there are none.
using Refusals = std::unique_ptr<const std::vector<Queue*>>;

class RefusingQueues {
public:
    /// There is no room for it, and nobody who would take it at once. The queue may give up others first.
    virtual bool refuses(Queue& queue, const Message& message) = 0;

    /// They are asked before any queue takes the message: what becomes of those that they give up is written as a whole, before or
    /// behind this one.
    Refusals find(const std::vector<Queue*>& queues, const Message& message) {
        for (const Queue* const queue : queues) {
            if (queue->refuses_when_full) [[unlikely]]
                return ask(queues, message);
        }
        return {};
    }

protected:
    ~RefusingQueues() = default;

private:
    Refusals ask(const std::vector<Queue*>& queues, const Message& message);
};

/// The queue is one of them.
inline bool refuses(const std::vector<Queue*>& refusing, const Queue& queue) {
    return std::find(refusing.begin(), refusing.end(), &queue) != refusing.end();
}

}  // namespace lvt::broker
