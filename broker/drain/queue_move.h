// QueueMove moves the messages of one queue from the old broker ("there") to this one ("here"), in
// order, until the queue is empty.
//
// Both channels are new, so the old broker's delivery tags equal this broker's confirm numbers.
#pragma once

#include "broker/client/client_connection.h"
#include "broker/drain/message_intake.h"
#include "broker/drain/moved_record.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

namespace lvt::broker {

enum class MoveEnd : std::uint8_t {
    emptied,      // The old broker's queue is empty.
    missing,      // The old broker has no such queue.
    passed_over,  // The old broker does not deliver the messages.
    refused,      // This broker accepts no more messages.
    stopped,      // The operator has asked to stop.
};

struct MoveOutcome {
    MoveEnd end = MoveEnd::emptied;
    /// Names the cause and the remedy. It is empty after `emptied` and `stopped`.
    std::string reason;
    /// The queue has this many other consumers at the old broker.
    std::uint32_t consumers_there = 0;
    /// It is false if some messages may have arrived here without being acknowledged there.
    bool settled = true;
};

/// Counts the messages that were acknowledged at the old broker.
struct MoveCounts {
    std::uint64_t moved = 0;
    /// This many of the moved messages have kMovedAgainHeader.
    std::uint64_t marked = 0;
    /// This estimates the messages that remain at the old broker.
    std::uint64_t left = 0;
};

struct MoveHooks {
    std::function<bool()> wants_stop;
    /// Is called several times per second.
    std::function<void(const MoveCounts&)> on_progress;
};

/// Only one thread may use it.
class QueueMove {
public:
    /// The references must outlive this object. `here` must use the control socket. Channel 1 must
    /// be free on both connections.
    QueueMove(
        ClientConnection& there, ClientConnection& here, MovedRecord& record, const Clock& clock,
        MoveHooks hooks, Bytes queue);

    /// Fails if a connection is lost. Unacknowledged messages then stay at the old broker.
    Result<MoveOutcome> run();
    const MoveCounts& counts() const { return counts_; }

private:
    struct Pending {
        std::size_t bytes;
        bool marked;
        enum class State : std::uint8_t { sent, confirmed, refused } state = State::sent;
    };

    Result<void> open_here();
    Result<void> open_there();
    Result<void> read_queue_state();
    Result<void> turn();
    Result<void> close();
    bool over() const;
    void end(MoveEnd how, std::string reason = {});

    Result<void> subscribe(std::uint16_t prefetch);
    Result<void> read_deliveries();
    Result<void> on_frame_there(const amqp::Frame& frame);
    Result<void> on_message();
    void on_queue_state(const amqp::QueueDeclareOk& state);
    Result<void> send_here();
    Result<void> read_confirms();
    Result<void> on_method_here(const amqp::Method& method);
    void settle(std::uint64_t number, bool multiple, Pending::State state);
    Result<void> acknowledge_there();
    Result<void> request_queue_state();
    void check_timeouts();
    void wait() const;

    ClientConnection& there_;
    ClientConnection& here_;
    MovedRecord& record_;
    const Clock& clock_;
    MoveHooks hooks_;
    Bytes queue_;

    MessageIntake intake_;
    Bytes output_;
    /// Starts with the oldest message that is not acknowledged there, whose tag is first_.
    std::deque<Pending> pending_;
    std::uint64_t first_ = 1;
    std::uint64_t came_ = 0;
    std::size_t unsettled_ = 0;
    std::size_t pending_bytes_ = 0;
    std::uint64_t body_bytes_ = 0;
    std::uint64_t subscriptions_ = 0;

    bool asking_ = false;
    /// Holds the value of came_ when the old broker last reported an empty queue.
    std::optional<std::uint64_t> came_when_empty_;
    bool idle_ = false;
    Milliseconds now_{0};
    Milliseconds asked_at_{0};
    Milliseconds last_came_at_{0};
    Milliseconds reported_at_{0};
    std::optional<Milliseconds> blocked_at_;
    std::string blocked_reason_;

    std::optional<MoveOutcome> outcome_;
    std::uint32_t consumers_there_ = 0;
    bool aborted_ = false;
    MoveCounts counts_;
};

}  // namespace lvt::broker
