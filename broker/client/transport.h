// The two interfaces behind which a client in the process differs from one on the network.
#pragma once

#include "broker/client/values.h"
#include "broker/core/api/command.h"
#include "broker/net/io/event_loop.h"

namespace lvt::api {

struct Incoming {
    std::uint64_t tag = 0;
    bool redelivered = false;
    broker::MessagePtr message = {};
    /// The job could end the broker's own process, and its queue counts attempts. So it may begin
    /// only when the broker has answered Transport::await_attempt().
    bool awaits_stored_attempt = false;
};

/// Says what becomes of a delivery.
enum class Verdict : std::uint8_t {
    ack,
    discard,
    requeue,
    /// The message is requeued, and its queue counts a failed delivery.
    retry,
    /// This is a retry for which the broker holds the message back.
    postpone,
};

/// No event occurs within a call of the transport, or after its destructor. Every event may destroy
/// the transport.
class TransportEvents {
public:
    virtual void on_open() = 0;
    /// The connection has ended. There is no error if the broker has confirmed Transport::close().
    virtual void on_end(const std::optional<Error>& error) = 0;
    /// Transport::can_publish() may have become true.
    virtual void on_writable() = 0;

    virtual void on_reply(std::uint16_t channel, const amqp::Method& reply) = 0;
    /// The message of basic.get-ok arrives here too, just before the reply.
    virtual void on_delivery(std::uint16_t channel, Incoming delivery) = 0;
    virtual void on_return(std::uint16_t channel, const broker::MessageContent& message) = 0;
    /// The range may include numbers that were confirmed before.
    virtual void on_confirm(
        std::uint16_t channel, std::uint64_t first, std::uint64_t last, bool accepted) = 0;
    /// The broker has cancelled the channel's consumer.
    virtual void on_cancel(std::uint16_t channel) = 0;
    /// The number is free again. There is no error if the client has closed the channel.
    virtual void on_closed(std::uint16_t channel, const std::optional<Error>& error) = 0;

protected:
    ~TransportEvents() = default;
};

/// One connection to a broker. Its members require on_open(). A channel is opened by its first use,
/// and serves either one consumer or basic.get.
class Transport {
public:
    virtual ~Transport() = default;

    virtual std::uint16_t channel_max() const = 0;
    /// Returns false while the broker throttles publishers, or earlier messages wait for it.
    virtual bool can_publish() = 0;
    /// Returns the reason of a resource alarm that blocks this connection, or an empty string.
    virtual ByteView blocked_reason() const = 0;
    virtual bool is_rabbitmq() const { return false; }
    /// Returns true if the broker takes Verdict::postpone.
    virtual bool holds_delays() const { return true; }
    /// Fails if the broker is known to close the channel or the connection for this message.
    virtual Result<void> check(const Outgoing& message) const = 0;

    /// Sends a method that has a reply.
    virtual void call(std::uint16_t channel, amqp::Method method) = 0;
    /// Asks for a reply when the channel's attempt is on disk. Only a transport that sets
    /// Incoming::awaits_stored_attempt gets this call.
    virtual void await_attempt(std::uint16_t /*channel*/) {}
    /// Requires that check() has accepted the message.
    virtual void publish(std::uint16_t channel, const Outgoing& message) = 0;
    /// `delay` belongs to Verdict::postpone.
    virtual void settle(
        std::uint16_t channel, std::uint64_t tag, Verdict verdict, Milliseconds delay) = 0;
    /// The program will not get the deliveries from this tag on, nor later ones. Without a tag, it
    /// has got all that have arrived. Returns true if the broker then treats them as never sent, at
    /// the next cancel or close. AMQP cannot say that, so over the network they stay unsettled.
    virtual bool withdraw(std::uint16_t channel, std::optional<std::uint64_t> first_tag) = 0;
    virtual void close_channel(std::uint16_t channel) = 0;
    virtual void close() = 0;
};

/// Provides the event loop on which a client runs, and its connections.
class Host {
public:
    virtual ~Host() = default;

    /// If the loop ends on its own, its thread calls `on_gone`, and the loop must not be used
    /// afterwards. Returns false if it has ended already.
    [[nodiscard]] virtual bool start(std::function<void()> on_gone) = 0;
    /// Ends the host's thread if it has one, and waits for it. The loop's thread must not call it.
    virtual void stop() = 0;
    virtual broker::EventLoop& loop() = 0;
    virtual std::size_t address_count() const = 0;

    // Only the loop's thread calls these two.

    virtual std::unique_ptr<Transport> dial(std::size_t address, TransportEvents& events) = 0;
    /// Passes on what the client has sent outside of a transport's events.
    virtual void flush() = 0;
};

}  // namespace lvt::api
