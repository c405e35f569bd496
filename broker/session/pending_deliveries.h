// PendingDeliveries: what the core has handed out to a connection and what has not got a delivery tag yet.
#pragma once

#include "broker/core/api/effect.h"
#include "protocol/base/ring.h"

#include <cstdint>
#include <utility>
#include <vector>

namespace lvt::broker {

/// First in, first out, over all channels. Bounded by the core: kDeliveryWindowBytes (plus one message).
class PendingDeliveries {
public:
    bool empty() const { return ring_.empty(); }
    std::size_t size() const { return ring_.size(); }
    /// Returns the sum of their Message::charge().
    std::uint64_t bytes() const { return bytes_; }
    void push(Deliver&& delivery) {
        bytes_ += delivery.message->charge();
        ring_.push_back(std::move(delivery));
    }
    Deliver pop() {
        bytes_ -= ring_.front().message->charge();
        return ring_.pop_front();
    }
    const Deliver& front() const { return ring_.front(); }

    /// Takes out those of one slot, in order.
    std::vector<Deliver> take_slot(ChannelId channel, ConsumerSlot slot) {
        return take_if([&](const Deliver& d) { return d.channel == channel && d.slot == slot; });
    }
    void drop_slot(ChannelId channel, ConsumerSlot slot) { take_slot(channel, slot); }
    void drop_channel(ChannelId channel) {
        if (!empty()) take_if([&](const Deliver& d) { return d.channel == channel; });
    }
    void drop_all() {
        while (!empty()) pop();
    }

private:
    template <class Predicate>
    std::vector<Deliver> take_if(Predicate&& predicate) {
        std::vector<Deliver> out;
        for (std::size_t left = ring_.size(); left > 0; --left) {
            Deliver delivery = pop();
            if (predicate(std::as_const(delivery)))
                out.push_back(std::move(delivery));
            else
                push(std::move(delivery));
        }
        return out;
    }

    Ring<Deliver> ring_;
    std::uint64_t bytes_ = 0;
};

}  // namespace lvt::broker
