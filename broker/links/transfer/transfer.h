// Transfer consumes from a source, publishes to a destination, and acknowledges after the confirm.
//
// It never requeues. A message that the destination refuses stays here, unacknowledged at the
// source, and is published again after resume() or at the next destination. While the transfer
// waits, the bodies of such messages are on disk.
#pragma once

#include "broker/amqp_client/endpoint.h"
#include "broker/links/transfer/body_reservation.h"
#include "broker/links/transfer/transfer_progress.h"

#include <deque>
#include <optional>
#include <unordered_set>
#include <utility>

namespace lvt::broker {

enum class AckMode : std::uint8_t { on_confirm, on_publish, no_ack };

/// A transfer uses this channel of both endpoints. Declarations belong on other channels.
inline constexpr std::uint16_t kTransferChannel = 1;
inline constexpr std::uint16_t kSetupChannel = kTransferChannel + 1;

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
    /// The queue may end with its last consumer.
    bool may_be_auto_delete = false;
    /// The transfer has no consumer, whose end could delete the queue. Its owner calls poll().
    bool is_polled = false;
};

/// Explains that a body exceeds EndpointContext::body_bytes_max.
[[nodiscard]] std::string too_large_text(std::uint64_t size, std::uint64_t limit);

/// Only the loop's thread may use it.
class Transfer {
public:
    enum class Refusal : std::uint8_t { unroutable, nacked, rejected };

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
    /// Is like detach_source(), for a source that will deliver all held messages again as if they
    /// were new. Those that the destination may have are kept, so that none arrives twice.
    void give_back();
    /// Forgets the refused copies that give_back() has kept, so that the transfer consumes again.
    void take_back();
    /// Unconfirmed messages will be published again.
    void detach_destination();

    /// Requests messages from a polled source, as far as the prefetch count allows. The transfer
    /// continues by itself until the queue is empty.
    void poll();
    /// Publishes again after on_refused(), at first one message at a time.
    void resume();
    /// A paused transfer has no consumer. It still forwards the messages that it has received.
    void pause(bool paused);
    /// Does the same as pause(), for a destination that takes no messages. The two are independent.
    void hold_back(bool held_back);
    /// Publishes nothing more. What the destination still confirms is acknowledged.
    void stop_publishing() { is_stopped_ = true; }
    /// Stops publishing, so that first_held() can be stored elsewhere. Nothing may be in flight.
    void set_first_aside();
    /// Publishes again. If the message was `stored`, it is acknowledged as if it had been confirmed.
    void end_aside(bool stored);
    /// Is like pause(), but independent of it. SourceGate uses it.
    void suspend(bool suspended);
    /// Spills the bodies of a waiting transfer, and retries a body that waits for memory. It must
    /// be called regularly if the context has limits.
    void check_memory();
    /// Replaces the consumer. Earlier deliveries stay unacknowledged, so the order is preserved.
    void set_prefetch(std::uint16_t prefetch);
    /// Ends the transfer after `count` more messages. Later deliveries stay at the source.
    void set_remaining(std::uint64_t count);
    /// Ends the transfer with this offset of a stream.
    void set_last_offset(std::int64_t offset);
    /// The source is not the stream that was read, so the transfer continues with its oldest
    /// message. The source must be detached.
    void rewind();
    /// The source is a queue, whose messages merely have the header of a stream.
    void forget_stream();
    /// The source may have been replaced. If it was a queue and is a stream now, all messages of
    /// that stream are new, so the transfer starts with the oldest.
    void doubt_queue();
    /// Undoes forget_stream(), which holds for one connection.
    void expect_stream() { is_queue_ = false; }

    const TransferProgress& progress() const { return progress_; }
    /// Returns whether the source has accepted the consumer, or is attached and not needed.
    bool is_ready() const { return source_ && (consuming_ || paused_ || held_back_); }
    bool is_held_back() const { return held_back_; }
    /// Returns whether no message is held, and none is on its way from a cancelled consumer.
    bool is_drained() const { return held_.empty() && !cancelling_; }
    /// Returns whether messages are held, and none has left for a second.
    bool is_waiting() const;
    /// Returns whether the source has all held messages, and would send no further one.
    bool can_give_back() const;
    /// Returns whether a held message has an expiration of its own.
    bool holds_expiring() const;
    /// Reports that the source's queue is empty, so it will not deliver a confirmed probe again.
    void forget_passed_probes() { passed_probes_.clear(); }
    bool is_paused() const { return paused_; }
    bool is_suspended() const { return suspended_; }
    /// Returns the size of the largest body that has arrived or waited since the last call. Those
    /// that fit one frame count as 0.
    std::uint64_t take_largest_body() { return std::exchange(largest_body_, large_body_); }
    /// Returns the size of a body above the limit since the last call, or 0. It has detached the
    /// source, unless the source cannot keep it anyway; then it was discarded.
    std::uint64_t take_too_large() { return std::exchange(too_large_, 0); }
    std::optional<Milliseconds> waits_for_memory_since() const {
        if (reloading_.is_queued()) return moved_at_;
        return reservation_.is_queued() ? std::optional(large_body_at_) : std::nullopt;
    }
    /// Returns the number of received messages that are not acknowledged yet.
    std::size_t held() const { return held_.size(); }
    /// Returns the first of them that is not confirmed, or null. It may be spilled.
    const CarriedMessage* first_held() const;
    /// Returns the number of publishes that await their confirm.
    std::size_t in_flight() const { return in_flight_; }
    /// Returns whether first_held() was the only publish in flight when the destination was lost.
    bool was_first_alone() const { return was_first_alone_; }
    /// Returns whether a later held message might escape the refusal of first_held().
    bool holds_other_than_first(Refusal refusal) const;
    /// Returns whether a later held message has less than half the size of first_held().
    bool holds_much_smaller_than_first() const;

private:
    enum class State : std::uint8_t { waiting, sent, returned, confirmed };
    struct Held {
        CarriedMessage message;
        /// It is 0 if the source expects no acknowledgement.
        std::uint64_t tag = 0;
        std::uint64_t bytes = 0;
        std::optional<std::int64_t> offset;
        /// It is set only with `offset`.
        std::uint32_t checksum = 0;
        State state = State::waiting;
        /// It is left from an earlier connection to the source, which will deliver it again.
        bool is_probe = false;
    };

    void leave_source();
    void keep_as_probes(std::size_t count);
    bool has_enough() const;
    void update_consumer();
    void get_more();
    void cancel();
    void subscribe();
    amqp::Table consumer_arguments();
    void on_delivery(std::uint64_t tag, CarriedMessage&& message);
    bool note_offset(Held& one);
    void widen_prefetch(std::uint64_t moved);
    void on_large_body(std::uint64_t size);
    void admit_body();
    bool holds_its_share() const;
    void end_large_body();
    std::uint64_t output_memory() const;
    void update_reservations(std::uint64_t bytes);
    void spill();
    void leave_disk();
    bool reload(Held& one);
    bool load(Held& one);
    void drop_unreadable();
    void on_return(const CarriedMessage& message);
    void on_confirm(std::uint64_t number, bool multiple, bool accepted);
    void fail_source(const EndpointError& error);
    void advance();
    void publish();
    bool publish_until_short();
    std::uint64_t acknowledge();
    void drop_first();
    void count_as_moved(const Held& one);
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
    /// This many calls of basic.get await their reply.
    std::size_t gets_ = 0;
    /// The last reply to basic.get had no message.
    bool is_source_empty_ = false;
    /// basic.consume was sent with an offset or a time, and has no reply yet.
    bool tries_offset_ = false;
    /// The source has rejected an offset.
    bool is_queue_ = false;
    bool paused_ = false;
    bool held_back_ = false;
    /// Unless it is 0, this replaces a larger prefetch count (see widen_prefetch()).
    std::uint32_t trial_prefetch_ = 0;
    std::uint64_t moved_on_trial_ = 0;
    /// These identify the confirmed probes until the source has delivered another message.
    std::unordered_multiset<std::size_t> passed_probes_;
    /// The source does not mark the probes as redelivered.
    bool has_given_back_ = false;
    bool suspended_ = false;

    BodyReservation reservation_{context_, [this] { advance(); }};
    /// This is the size of the large body that waits or is being read, or 0.
    std::uint64_t large_body_ = 0;
    Milliseconds large_body_at_{0};
    std::uint64_t largest_body_ = 0;
    std::uint64_t too_large_ = 0;

    std::deque<Held> held_;
    std::uint64_t held_bytes_ = 0;
    /// This many of `held_bytes_` are only on disk, so the context does not count them.
    std::uint64_t spilled_bytes_ = 0;
    SpillFile spill_file_{context_.spill_place};
    /// A spilled body takes its turn with this before it is loaded.
    BodyReservation reloading_{context_, [this] { advance(); }};
    /// A message has left at this time, or arrived while none was held.
    Milliseconds moved_at_{0};
    /// Nothing is spilled before this time.
    Milliseconds spill_at_{0};
    bool has_unreadable_ = false;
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
    bool first_is_aside_ = false;
    bool is_stopped_ = false;
    bool was_first_alone_ = false;
};

}  // namespace lvt::broker
