// Transfer consumes from a source, publishes to a destination, and acknowledges after the confirm.
//
// It never requeues. A message that the destination refuses stays here, unacknowledged at the
// source, and is published again after resume() or at the next destination.
#pragma once

#include "broker/transfer/amqp/endpoint.h"

#include <deque>
#include <optional>

namespace lvt::broker {

enum class AckMode : std::uint8_t { on_confirm, on_publish, no_ack };

/// A transfer uses this channel of both endpoints. Declarations belong on other channels.
inline constexpr std::uint16_t kTransferChannel = 1;

struct TransferOptions {
    AckMode ack_mode = AckMode::on_confirm;
    std::uint16_t prefetch = 1000;
    /// The source is not read while the held messages exceed this.
    std::uint64_t held_bytes_max = 16 * 1024 * 1024;
    /// With on_confirm, a message that reaches no queue counts as refused. Otherwise it is dropped.
    bool mandatory = true;
    /// If deliveries have the header x-stream-offset, a new consumer continues after them.
    bool may_be_stream = true;
    /// If the first consumer may have started at the end of a stream and has received nothing, a
    /// new one starts at that consumer's time.
    bool remembers_start = false;
    /// Changes a message once, before it is published; it keeps exchange and routing key unless
    /// this changes them. If it returns false, the message is acknowledged and not published.
    std::function<bool(CarriedMessage&)> rewrite;
};

/// Says what to consume.
struct Subscription {
    Bytes queue;
    /// It may be empty.
    Bytes consumer_tag = {};
    amqp::Table arguments = {};
    /// The queue ends with the connection, so the transfer keeps what it has received.
    bool is_exclusive = false;
};

/// This is what a transfer needs to continue in another process.
struct TransferProgress {
    /// The first offset of a stream that the destination has not confirmed.
    std::optional<std::int64_t> offset;
    /// The transfer ends after this many more messages.
    std::optional<std::uint64_t> remaining;
    /// This is the first consumer's time in seconds (see TransferOptions::remembers_start). It is 0
    /// once a delivery or a rejection has shown that it is not needed.
    std::optional<std::int64_t> started_at;

    bool operator==(const TransferProgress&) const = default;
};

/// Only the loop's thread may use it.
class Transfer {
public:
    enum class Refusal : std::uint8_t { unroutable, nacked };

    /// Each member must be set. None may destroy the transfer.
    struct Events {
        /// The source's channel was closed, or the consumer cancelled. The source is detached.
        std::function<void(const EndpointError&)> on_source_failed;
        /// The destination's channel was closed. The destination is detached.
        std::function<void(const EndpointError&)> on_destination_failed;
        /// Nothing is in flight, and nothing is published until resume().
        std::function<void(Refusal, const CarriedMessage&)> on_refused;
        /// `count` more messages have been acknowledged.
        std::function<void(std::uint64_t count)> on_moved;
    };

    Transfer(
        EndpointContext& context, TransferOptions options, TransferProgress progress,
        Events events);
    ~Transfer();
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    // An endpoint must be open, and must be detached before it is destroyed.
    void attach_source(AmqpEndpoint& source, Subscription subscription);
    void attach_destination(AmqpEndpoint& destination);
    /// Forgets the held messages, which the source delivers again. If the destination is refusing,
    /// the first is kept to find out when that ends.
    void detach_source();
    /// Unconfirmed messages will be published again.
    void detach_destination();

    /// Publishes again after on_refused(), at first one message at a time.
    void resume();
    /// A paused transfer has no consumer. It still forwards the messages that it has received.
    void pause(bool paused);
    /// Replaces the consumer. Earlier deliveries stay unacknowledged, so the order is preserved.
    void set_prefetch(std::uint16_t prefetch);
    /// Ends the transfer after `count` more messages. Later deliveries stay at the source.
    void set_remaining(std::uint64_t count);
    /// The source has been created again, so a stream's offsets start at 0. It must be detached.
    void rewind();

    const TransferProgress& progress() const { return progress_; }
    /// Returns whether the source has accepted the consumer, or is attached and not needed.
    bool is_ready() const { return source_ && (consuming_ || paused_); }
    /// Returns the number of received messages that are not acknowledged yet.
    std::size_t held() const { return held_.size(); }
    /// Returns the first of them that is not confirmed, or null.
    const CarriedMessage* first_held() const;
    /// Returns the number of publishes that await their confirm.
    std::size_t in_flight() const { return in_flight_; }

private:
    enum class State : std::uint8_t { waiting, sent, returned, confirmed };
    struct Held {
        CarriedMessage message;
        /// It is 0 if the source expects no acknowledgement.
        std::uint64_t tag = 0;
        std::uint64_t bytes = 0;
        std::optional<std::int64_t> offset;
        State state = State::waiting;
        /// It is left from an earlier connection to the source, which will deliver it again.
        bool is_probe = false;
    };

    bool has_enough() const;
    void update_consumer();
    void cancel();
    void subscribe();
    amqp::Table consumer_arguments();
    void on_delivery(std::uint64_t tag, CarriedMessage&& message);
    void on_return(const CarriedMessage& message);
    void on_confirm(std::uint64_t number, bool multiple, bool accepted);
    void fail_source(const EndpointError& error);
    void advance();
    void publish();
    std::uint64_t acknowledge();
    void drop_first();
    void release(const Held& one);

    EndpointContext& context_;
    TransferOptions options_;
    TransferProgress progress_;
    Events events_;
    AmqpEndpoint* source_ = nullptr;
    AmqpEndpoint* destination_ = nullptr;
    Subscription subscription_;
    /// Replies to calls hold a weak reference, which expires when the source is detached.
    std::shared_ptr<bool> attachment_;
    /// It is empty while there is no consumer.
    Bytes consumer_tag_;
    bool consuming_ = false;
    bool cancelling_ = false;
    /// basic.consume was sent with an offset or a time, and has no reply yet.
    bool tries_offset_ = false;
    bool paused_ = false;

    std::deque<Held> held_;
    std::uint64_t held_bytes_ = 0;
    /// No message before this index is waiting.
    std::size_t next_ = 0;
    /// These are the publishes from number first_number_ on; null once confirmed or refused.
    std::deque<Held*> sent_;
    std::uint64_t first_number_ = 1;
    std::size_t in_flight_ = 0;
    /// This limits in_flight_. It grows with each confirm from `careful_until_` on.
    std::size_t window_ = 1;
    Milliseconds careful_until_{0};
    std::optional<Refusal> refusal_;
    bool refusal_reported_ = false;
    /// The destination has refused or failed, and has confirmed nothing since.
    bool stalled_ = false;
};

}  // namespace lvt::broker
