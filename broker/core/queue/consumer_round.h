// ConsumerRound chooses the consumer for a queue's next message. It uses strict round robin among
// the consumers of the highest priority that have credit. The others are parked on the credit that
// they lack.
#pragma once

#include "broker/core/queue/consumer.h"
#include "protocol/base/ring.h"

#include <utility>
#include <vector>

namespace lvt::broker {

class ConsumerRound {
public:
    /// Makes one consumer get all messages until it leaves. Requires that none has been added yet.
    void set_single_active(bool single) { single_active_ = single; }
    /// Makes the consumer with the highest priority the single active one. It takes over when the
    /// active one has no unacknowledged messages.
    void set_active_by_priority(bool on) { active_by_priority_ = on && single_active_; }

    /// Adds the consumer at the end of the round.
    void add(Consumer& consumer);
    /// Removes the consumer, and leaves its unacknowledged messages alone.
    void remove(Consumer& consumer);
    /// Removes all consumers that are marked `leaving`, at the cost of one remove().
    void remove_leaving();
    /// Makes this consumer the single active one, unless the active one has had a delivery.
    void prefer(Consumer& consumer);
    /// Resumes a consumer because the credit that it was parked on is available again.
    void unpark(Consumer& consumer);

    /// Returns the consumers in the order of their arrival. A single active consumer comes first.
    const std::vector<Consumer*>& all() const { return consumers_; }
    bool empty() const { return consumers_.empty(); }
    std::size_t size() const { return consumers_.size(); }
    /// Returns false for the standby consumers of a queue with a single active consumer.
    static bool is_active(const Consumer& consumer) {
        return consumer.state != ConsumerState::waiting;
    }

    /// Returns the consumer for a message that is ready, or null if none may have one.
    Consumer* next();
    /// Calls visit(Consumer&) for each consumer that is not parked, until that returns false. The
    /// next call continues after the last one. Streams use this in place of next().
    template <class Visit>
    void visit_active(Visit&& visit) {
        for (std::size_t left = round_.size(); left > 0; --left) {
            Consumer* const consumer = round_.pop_front();
            const bool continues = visit(*consumer);
            if (consumer->state == ConsumerState::active) round_.push_back(consumer);
            if (!continues) return;
        }
    }
    /// Returns false, and parks the visited consumer, if it may not have another message.
    bool has_credit(Consumer& consumer) { return eligible(consumer); }
    /// Takes the credit for one delivery to the consumer.
    static void charge(Consumer& consumer, const Message& message) {
        if (!consumer.no_ack) {
            consumer.prefetch.take(1);
            consumer.channel_credit->take(1);
        }
        consumer.session_credit->take(message.charge());
    }
    /// Returns true if a consumer would take a message that arrived now.
    bool has_taker();
    /// Returns true if a consumer is in the round and waits for messages.
    bool waits() const { return !round_.empty(); }
    /// Returns the consumers whose slow start window has become full since the last call. The
    /// caller must check SlowStart::full() for them later.
    std::vector<Consumer*> take_filled() { return std::exchange(filled_, {}); }

private:
    Consumer& pop_next();
    bool eligible(Consumer& consumer);
    void park(Consumer& consumer, Credit& on);
    /// Replaces the single active consumer if another one has a higher priority. Returns false
    /// while that has to wait for acks.
    bool yield_to_priority();

    bool single_active_ = false;
    bool active_by_priority_ = false;
    /// A waiting consumer has a higher priority than the active one.
    bool outranked_ = false;
    /// The consumers do not all have the same priority.
    bool priorities_ = false;
    std::vector<Consumer*> consumers_;
    Ring<Consumer*> round_;
    std::vector<Consumer*> filled_;
};

}  // namespace lvt::broker
