// QueueComponents: the components of delivery/, without the sessions, peers and other parts of a
// Core. It records their callbacks.
#pragma once

#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/settlement.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"

#include <memory>
#include <string>
#include <vector>

namespace lvt::broker {

class QueueComponents : private QueueListener, private MessageMover {
public:
    explicit QueueComponents(CoreOptions options = {});

    /// `arguments` are the x-arguments of queue.declare.
    Queue& declare(ByteView name, const amqp::Table& arguments = {}, bool durable = false);
    Consumer& consume(Queue& queue, std::uint64_t prefetch = 0, bool no_ack = false);
    void publish(Queue& queue, ByteView body, bool persistent = false, ByteView expiration = {});
    /// Runs all queues, and makes the result durable. Returns the delivered bodies.
    std::vector<Bytes> turn();
    void pass(Milliseconds time);
    /// Returns the bodies of the ready messages, in order.
    static std::vector<Bytes> ready(const Queue& queue);

    NullLogSink log;
    SeededRandom random{1};
    CoreContext core;
    Paging paging{core};
    Consumers consumers{core};
    Enqueuer enqueuer{core, dispatcher};
    DeadLetters dead_letters{core, enqueuer, *this};
    Requeue returns{core, consumers, dead_letters};
    QueueLimits queue_limits{core, paging, returns, dead_letters};
    Dispatcher dispatcher{core, paging, consumers, dead_letters, queue_limits, *this};
    Settlement settlement{core, consumers, dead_letters, returns};
    Turnover turnover;
    std::uint64_t got_bytes = 0;
    SessionState session;
    ChannelState channel{turnover, got_bytes};
    std::vector<Bytes> emptied;

private:
    void on_readable(Queue&) override {}
    void on_delivered(ChannelState&, const Queue&, const Message&, bool) override {}
    void on_empty(Queue& queue) override { emptied.push_back(queue.entry.name); }
    void on_stream_due(Queue&) override {}
    void move(RemoteMoves) override {}
    bool has_room_in_transit(const Queue&) const override { return true; }
    MovesInTransit find_moves(const Queue&) const override { return {}; }
    bool is_down(const QueueEntry&) const override { return false; }
};

}  // namespace lvt::broker
