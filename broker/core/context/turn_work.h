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
    /// Counts one message that was dropped.
    void add_discard() { done_ += kDiscard; }
    /// Counts a message that the broker has created. `properties` and `body` are sizes in bytes,
    /// and `queues` is the number of queues that it entered.
    void add_message(std::size_t properties, std::size_t body, std::size_t queues) {
        done_ += kMessage + properties + body / kBodyBytesPerUnit + queues * kQueue;
    }
    /// Counts a message that a stream's reader has examined, and of which it copied this many bytes.
    void add_stream_message(std::size_t copied) { done_ += kDiscard + copied / kBodyBytesPerUnit; }
    /// Counts one delayed message that was sorted by its due time.
    void add_delayed() { done_ += kDiscard; }

    /// Counts the bindings and exchanges that a route has passed.
    void add_route(std::size_t passed) { done_ += passed * kPassed; }
    /// Counts a message that has entered this many queues.
    void add_copies(std::size_t queues) { done_ += queues * kQueue; }
    void add_method() { done_ += kMethod; }
    /// Counts the end of a connection.
    void add_end() { done_ += kEnd; }
    void add_settles(std::size_t messages) { done_ += messages * kDiscard; }

    /// Uses up the rest of the turn, so that no further work begins.
    void fill() { done_ = kTurn; }

    /// Returns true if the turn has no time for more work.
    bool is_over() const { return done_ >= kTurn; }
    void begin_turn() { done_ = 0; }

private:
    // The unit is one byte of properties that is parsed and written again, about 5 ns.
    static constexpr std::uint64_t kTurn = 400'000;
    static constexpr std::uint64_t kDiscard = 30;
    static constexpr std::uint64_t kMessage = 300;
    static constexpr std::uint64_t kQueue = 60;
    static constexpr std::uint64_t kPassed = 20;
    static constexpr std::uint64_t kMethod = 400;
    static constexpr std::uint64_t kEnd = 4'000;
    /// Body bytes are only copied, so this many cost one unit.
    static constexpr std::uint64_t kBodyBytesPerUnit = 16;

    std::uint64_t done_ = 0;
};

}  // namespace lvt::broker
