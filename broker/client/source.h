// Source: a channel on which deliveries arrive, and what is known about those that are unsettled.
#pragma once

#include "broker/client/channel.h"

namespace lvt::api {

struct Received;

/// Other threads may read the constant members, and call `channel->is_open()`.
class Source {
public:
    Source(ChannelPtr channel, bool is_transactional)
        : channel(std::move(channel)), is_transactional(is_transactional) {}
    virtual ~Source() = default;

    /// Sends the verdict, unless the channel has ended.
    void settle(const Received& delivery, Verdict verdict, Milliseconds delay = {});
    /// Returns for how long the broker is to hold a delivery that has failed, or 0 if that is left
    /// to the client. `delay` is the program's wish.
    Milliseconds broker_delay(const Received& delivery, std::optional<Milliseconds> delay) const;
    /// Takes the delivery, and requeues it after `delay` or else the consumer's retry delay. Returns
    /// false, and leaves it alone, if the source has no running consumer.
    virtual bool retry_later(
        std::shared_ptr<Received>& /*delivery*/, std::optional<Milliseconds> /*delay*/) {
        return false;
    }
    /// A transaction has committed the ack of a delivery.
    virtual void on_settled(const Received& delivery);

    using Committed = std::function<void(Result<void>, bool is_rolled_back)>;
    /// Sends tx.commit. `done` gets ErrorCode::unroutable if the broker has returned a message.
    static void commit(const std::shared_ptr<Source>& source, Committed done);
    /// Closes the channel as soon as all deliveries are settled.
    void retire();

    const ChannelPtr channel;
    const bool is_transactional;
    std::size_t unsettled = 0;
    /// This is the least back-off with which the client has declared the queue, or 0.
    Milliseconds backoff{0};
    /// If it is set, it is called before each of the program's own verdicts is sent.
    std::function<void(Verdict)> before_verdict;

private:
    bool is_retired_ = false;
    /// The error for the first message that the pending commit has returned.
    std::optional<Error> returned_;
};

/// This is what a leveret::Delivery holds.
struct Received : Incoming {
    /// In a leveret::Delivery, it is null once that is settled.
    std::shared_ptr<Source> source;
    /// It is set if the message comes from a stream.
    std::optional<std::uint64_t> offset = {};
    /// The client has given a stream's message to the handler this many times before.
    std::uint32_t repeats = 0;
};

}  // namespace lvt::api
