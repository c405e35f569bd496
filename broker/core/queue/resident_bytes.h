// ResidentBytes counts the memory of a queue's ready messages, both for the queue and for all
// queues together.
#pragma once

#include "broker/core/queue/consumer.h"

#include <cstdint>

namespace lvt::broker {

class ResidentBytes {
public:
    /// `all` counts what all queues hold, each message once.
    explicit ResidentBytes(std::uint64_t& all) : all_(all) {}

    /// Returns the sum of Message::charge().
    std::uint64_t bytes() const { return bytes_; }
    void add(const Message& message) {
        const std::uint64_t bytes = message.charge();
        bytes_ += bytes;
        all_ += sizeof(QueuedMessage);
        if (message.enter_queue()) all_ += bytes;
    }
    void remove(const Message& message) {
        const std::uint64_t bytes = message.charge();
        bytes_ -= bytes;
        all_ -= sizeof(QueuedMessage);
        if (message.leave_queue()) all_ -= bytes;
    }

private:
    std::uint64_t& all_;
    std::uint64_t bytes_ = 0;
};

}  // namespace lvt::broker
