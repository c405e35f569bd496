// ConsumerRound: who gets a queue's next message. Strict round robin among the consumers of the highest priority that have credit; those
// without are parked on the credit that they lack.
#pragma once

#include "broker/core/queue/consumer.h"
#include "protocol/base/ring.h"

#include <utility>
#include <vector>

namespace lvt::broker {

class ConsumerRound {
public:
    /// Before anybody joins: one of them gets all, the others wait until it is gone.
    void set_single_active(bool single) { single_active_ = single; }
    /// Makes the consumer with the highest priority the single active one. It takes over when the
    /// active one has no unacknowledged messages.
    void set_active_by_priority(bool on) { active_by_priority_ = on && single_active_; }

    /// Joins the round at its end.
    void add(Consumer& consumer);
    /// Leaves the round. What it has in hand is not touched.
    void remove(Consumer& consumer);
    /// As remove() for each that is `leaving`, at the cost of one.
    void remove_leaving();
    /// Of consumers that have got nothing from the queue so far: where one alone is to be active, this one is.
    void prefer(Consumer& consumer);
    /// A credit that it was parked on is available again.
    void unpark(Consumer& consumer);

    /// In the order in which they came.
    const std::vector<Consumer*>& all() const { return consumers_; }
    bool empty() const { return consumers_.empty(); }
    std::size_t size() const { return consumers_.size(); }
    /// False for those of a queue with a single active consumer that wait for their turn.
    static bool is_active(const Consumer& consumer) {
        return consumer.state != ConsumerState::waiting;
    }

    /// Where a message is at hand: who is to have it. Null where nobody may have one.
    Consumer* next();
    /// It gets the message.
    static void charge(Consumer& consumer, const Message& message) {
        if (!consumer.no_ack) {
            consumer.prefetch.take(1);
            consumer.channel_credit->take(1);
        }
        consumer.session_credit->take(message.charge());
    }
    /// Somebody would take a message that came now.
    bool has_taker();
    /// Somebody could take more than there is at hand.
    bool waits() const { return !round_.empty(); }
    /// Consumers whose slow start window has become full since the last call: they want a look at SlowStart::full().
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
    /// Not all of them have the same priority.
    bool priorities_ = false;
    std::vector<Consumer*> consumers_;
    Ring<Consumer*> round_;
    std::vector<Consumer*> filled_;
};

}  // namespace lvt::broker
