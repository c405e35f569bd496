// RefusingQueues: asks whether a full queue rejects a message (x-overflow=reject-publish).
#pragma once

#include "broker/core/queue/queue.h"

namespace lvt::broker {

class RefusingQueues {
public:
    /// Returns true if the queue is full and no consumer takes the message at once. The queue may
    /// deliver, expire or dead-letter other messages first.
    virtual bool refuses(Queue& queue, const Message& message) = 0;

protected:
    ~RefusingQueues() = default;
};

}  // namespace lvt::broker
