// TurnWork: limits the work of one turn of the core to a few milliseconds. One instance counts the
// core's own work, such as expiry and dead letters. Another counts expensive client commands, such
// as a fanout to thousands of queues. The rest is done in later turns, after the input that has
// arrived meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>

namespace lvt::broker {

class TurnWork {
public:
    /// One message was given up.
    void add_discard() { done_ += kDiscard; }
    /// The broker made a message with so many octets of properties and body, and put it into so many queues.
    void add_message(std::size_t properties, std::size_t body, std::size_t queues) {
        done_ += kMessage + properties + body / kBodyOctets + queues * kQueue;
    }
    /// A delayed message was put in its place.
    void add_delayed() { done_ += kDiscard; }

    /// Bindings or exchanges that a route has passed.
    void add_route(std::size_t passed) { done_ += passed * kPassed; }
    /// A message went into so many queues.
    void add_copies(std::size_t queues) { done_ += queues * kQueue; }
    void add_method() { done_ += kMethod; }
    /// Of a connection.
    void add_end() { done_ += kEnd; }
    void add_settles(std::size_t messages) { done_ += messages * kDiscard; }

    /// Whatever was done, nothing more is to begin.
    void fill() { done_ = kTurn; }

    /// There is no room for more in this turn.
    bool is_over() const { return done_ >= kTurn; }
    void begin_turn() { done_ = 0; }

private:
    // In octets of properties that are read and written anew: about 5 ns each.
    static constexpr std::uint64_t kTurn = 400'000;
    static constexpr std::uint64_t kDiscard = 30;
    static constexpr std::uint64_t kMessage = 300;
    static constexpr std::uint64_t kQueue = 60;
    static constexpr std::uint64_t kPassed = 20;
    static constexpr std::uint64_t kMethod = 400;
    static constexpr std::uint64_t kEnd = 4'000;
    /// So many octets of a body, which are only copied, cost as much as one.
    static constexpr std::uint64_t kBodyOctets = 16;

    std::uint64_t done_ = 0;
};

}  // namespace lvt::broker
