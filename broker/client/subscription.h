// Subscription: a consumer as the engine sees it. It starts basic.consume on a channel of its own,
// and again whenever that is lost or cancelled by the broker.
#pragma once

#include "broker/client/engine.h"
#include "broker/client/source.h"
#include "broker/client/stream_cursor.h"

namespace lvt::api {

using Deliveries = std::deque<std::shared_ptr<Received>>;

/// Holds the deliveries that wait for a handler.
class Inbox {
public:
    virtual ~Inbox() = default;
    virtual void push(Deliveries deliveries) = 0;
    /// Removes those that the handler has not been given.
    virtual Deliveries take_back() = 0;
    /// Returns true while the handler runs.
    virtual bool is_busy() = 0;
    /// The subscription has ended for good.
    virtual void on_ended(const Error& /*reason*/) {}
};

class Subscription final : public Job {
public:
    /// `method` has the arguments of `options`, except for the offset. `started` gets the result
    /// of the first attempt; after an error there is no other.
    Subscription(
        Engine& engine, amqp::BasicConsume method, leveret::ConsumeOptions options,
        std::shared_ptr<Inbox> inbox, Done started);

    /// Fails the first attempt, unless it has its result.
    void abort_start(const Error& error) {
        if (started_) fail(error);
    }
    /// Calls `done` when the broker has ended the consumer, or cannot be asked.
    void cancel(Done done);
    /// Cancels the consumer just before its next verdict, which would fetch a job. Until then, it
    /// keeps its place as the single active consumer, and keeps an auto-delete queue alive.
    void cancel_before_verdict();
    /// Cancels the consumer if it waits for a verdict, which will not come.
    void on_handler_ended();

    void advance() override;
    void fail(const Error& error) override;

private:
    class Feed;

    void begin();
    void consume();
    /// Returns true if the consumer has no offset, and its queue may be a stream nevertheless.
    bool lacks_type() const;
    /// Asks for the queue's type, and then calls `then`.
    void find_type(std::function<void()> then);
    /// Asks for the queue now and then, so that the engine notices a node that is cut off.
    void check_node();
    /// Returns true if the landmark is the newest message, which also reveals a restore. RabbitMQ
    /// does not say which message is its newest, so there the landmark is the oldest.
    bool follows_newest() const;
    const char* landmark_end() const { return follows_newest() ? "last" : "first"; }
    /// Checks that the stream still has the cursor's landmark, and then consumes.
    void check_stream();
    using OnProbed = std::function<void(std::uint64_t offset, const broker::Message& message)>;
    /// Reads one message of the stream on another channel.
    void probe(const leveret::Value& offset, OnProbed then);
    void close_probe();
    void on_started();
    void on_delivery(const std::shared_ptr<Feed>& feed, Incoming incoming);
    /// Gives the deliveries that have arrived to the inbox.
    void pass_on();
    void on_interrupted(const Error& error);
    void retry_until(Milliseconds time);
    /// Takes the deliveries that wait for the handler. Returns those that must be requeued, because
    /// the broker cannot treat them as never sent.
    Deliveries withdraw(Feed& feed);
    /// Requeues what the program does not hold, and lets go of the channels.
    void release();

    Engine& engine_;
    const amqp::BasicConsume method_;
    const leveret::ConsumeOptions options_;
    std::shared_ptr<Inbox> inbox_;
    /// It is set until the first attempt has its result.
    Done started_;
    /// It is set while basic.cancel awaits its reply.
    Done cancelled_;
    /// It limits the first attempt, and the cancel.
    Milliseconds deadline_;
    bool has_ended_ = false;
    /// The topology counts this consumer.
    bool is_counted_ = false;

    std::shared_ptr<Feed> feed_;
    /// The broker has closed this feed's channel, as it does at a consumer timeout. The program may
    /// be stuck in one of its deliveries, and gets no others until it has let go of them all.
    std::optional<std::weak_ptr<Feed>> stuck_;
    ChannelPtr probe_;
    std::optional<StreamCursor> cursor_;
    const Time created_at_;
    /// These deliveries wait for the end of their batch, or for find_type().
    Deliveries arrived_;
    /// The key is the time of the retry.
    std::multimap<Milliseconds, std::shared_ptr<Received>> retries_;
    Milliseconds check_at_{0};
    bool is_checking_ = false;
    std::size_t failures_ = 0;
    Milliseconds begun_at_{0};
    Milliseconds resume_at_{0};
    std::string last_failure_;
};

}  // namespace lvt::api
