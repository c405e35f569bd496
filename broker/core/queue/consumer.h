// Consumer: a subscription, with the messages that it has in hand. Unacked: such a message.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/queue/credit.h"
#include "broker/core/queue/slow_start.h"
#include "protocol/base/clock.h"
#include "protocol/base/ring.h"
#include "storage/types.h"

#include <boost/intrusive/list_hook.hpp>

#include <limits>
#include <list>
#include <memory>
#include <optional>

namespace lvt::broker {

struct ChannelState;
struct Queue;
class QueueMachine;
struct StreamCursor;

/// A message in a queue, ready or in hand.
struct QueuedMessage {
    storage::Seq seq = 0;
    MessagePtr message;
    /// This counts the failed deliveries, and the current one while a client holds the message.
    std::uint32_t delivery_count = 0;
    /// This counts the deliveries that a client has probably tried since the message last moved to
    /// the tail. Unlike a failure, that costs the message nothing but its place.
    std::uint16_t return_count = 0;
    /// It may have been handed out before: the redelivered flag.
    bool delivered = false;
    /// This counts the deliveries that have ended without a failure, up to 255.
    std::uint8_t spared_count = 0;

    std::uint32_t acquired_count() const { return delivery_count + spared_count; }
    /// Ends the current delivery without a failure.
    void spare() {
        --delivery_count;
        if (spared_count < std::numeric_limits<std::uint8_t>::max()) ++spared_count;
    }

    /// On disk, one u32 has return_count in bits 0 to 15, spared_count in bits 16 to 23, and this
    /// flag, which says that delivery_count includes an attempt that has not ended.
    static constexpr std::uint32_t kOpenAttempt = 1U << 24U;
    std::uint32_t stored_returns() const {
        return return_count | std::uint32_t{spared_count} << 16U;
    }
    void restore_counts(std::uint32_t deliveries, std::uint32_t returns) {
        delivery_count = deliveries;
        return_count = static_cast<std::uint16_t>(returns);
        spared_count = static_cast<std::uint8_t>(returns >> 16U);
    }
};

/// A message that a client has in hand.
struct Unacked {
    QueuedMessage entry;
    storage::QueueUid queue;
    DeliveryIndex index = 0;
    /// Counts the hand-outs of the channel: tells what was later.
    std::uint64_t ordinal = 0;
    /// This is a time of CoreContext::elapsed(). A lease moves it to the end of that lease.
    Milliseconds handed_out_at{0};
    /// `delivered` as it was before this hand-out, for taking it back.
    bool was_delivered = false;
    bool settled = true;
    /// The SQS endpoint has taken over the message's wait for a delayed retry. No client has it.
    bool is_retry = false;
};

/// Counts messages as a length limit does.
struct MessageTally {
    std::uint64_t count = 0;
    std::uint64_t body_bytes = 0;

    void add(const Message& message) {
        ++count;
        body_bytes += message.body().size();
    }
    void remove(const Message& message) {
        --count;
        body_bytes -= message.body().size();
    }
};

/// The hand-outs of one (channel, slot), by DeliveryIndex. Its memory follows what is in hand, not how far apart it lies.
class UnackedList {
public:
    /// `gauge` counts the octets of all lists; null: nowhere. It must outlive the list.
    explicit UnackedList(std::uint64_t* gauge = nullptr) : gauge_(gauge) {}
    ~UnackedList() {
        take_range(0, next_index_, [](Unacked&&) {});
    }
    UnackedList(const UnackedList&) = delete;
    UnackedList& operator=(const UnackedList&) = delete;

    /// Counts the messages in `tally` too. Requires that the list is empty, and not of a stream.
    void count_in(std::shared_ptr<MessageTally> tally) { tally_ = std::move(tally); }

    /// The index that the next push() gets.
    DeliveryIndex next_index() const { return next_index_; }
    DeliveryIndex push(Unacked&& unacked);
    /// Of the next push(). Above all that is in the list.
    void begin_at(DeliveryIndex index) { next_index_ = index; }
    /// Leaves one index out: it is in hand elsewhere.
    DeliveryIndex skip() { return next_index_++; }
    /// Takes out what is not settled of [first, end), ascending: take(Unacked&&) for each. It must not call back.
    template <class Take>
    void take_range(DeliveryIndex first, DeliveryIndex end, Take&& take) {
        std::uint64_t freed = 0;
        for (std::size_t at = position(first); at < ring_.size() && ring_[at].index < end; ++at) {
            if (ring_[at].settled) continue;
            Unacked out = std::move(ring_[at]);
            ring_[at].settled = true;
            --count_;
            freed += charge_of(out);
            if (tally_) tally_->remove(*out.entry.message);
            take(std::move(out));
        }
        while (!ring_.empty() && ring_.front().settled) ring_.drop_front();
        if (gauge_) *gauge_ -= freed;
    }
    /// Null where it is settled.
    Unacked* find(DeliveryIndex index) {
        const std::size_t at = position(index);
        const bool found = at < ring_.size() && ring_[at].index == index && !ring_[at].settled;
        return found ? &ring_[at] : nullptr;
    }
    /// These two load a delivery, and later its message, into the processor's cache.
    void prefetch(DeliveryIndex index) const {
        const Unacked* const likely = likely_entry(index);
        if (!likely) return;
        __builtin_prefetch(likely);
        __builtin_prefetch(&likely->settled);
    }
    void prefetch_message(DeliveryIndex index) const {
        if (const Unacked* const likely = likely_entry(index))
            __builtin_prefetch(likely->entry.message.get());
    }
    /// Calls visit(Unacked&) for what is not settled. It must leave the messages as they are.
    template <class Visit>
    void for_each(Visit&& visit) {
        for (std::size_t at = 0; at < ring_.size(); ++at)
            if (!ring_[at].settled) visit(ring_[at]);
    }
    template <class Visit>
    void for_each(Visit&& visit) const {
        for (std::size_t at = 0; at < ring_.size(); ++at)
            if (!ring_[at].settled) visit(ring_[at]);
    }
    std::uint64_t count() const { return count_; }
    void shrink_to_fit() { ring_.empty() ? ring_.clear() : ring_.fit(); }
    /// The end of a range with so many at most, from the first one on.
    DeliveryIndex end_of_first(std::size_t most) const {
        return most < ring_.size() ? ring_[most].index : next_index_;
    }
    /// Null where nothing is in hand.
    const Unacked* oldest() const {
        // Holes never stand at the front.
        return ring_.empty() ? nullptr : &ring_.front();
    }

    /// The oldest delivery has exceeded the consumer timeout.
    bool is_overdue = false;
    /// A close or basic.recover has requeued the first part of the list, with its oldest message.
    bool is_returning = false;

private:
    /// Of memory, what its message pins and its own.
    static std::uint64_t charge_of(const Unacked& unacked) {
        return sizeof(Unacked) + (unacked.entry.message ? unacked.entry.message->charge() : 0);
    }
    void sweep();
    /// Returns where the delivery is unless holes were swept out, or null.
    const Unacked* likely_entry(DeliveryIndex index) const {
        if (ring_.empty()) return nullptr;
        const DeliveryIndex at = index - ring_.front().index;
        return at < ring_.size() ? &ring_[at] : nullptr;
    }
    /// Of the first entry whose index is not below.
    std::size_t position(DeliveryIndex index) const;

    /// Ascending by index; settled ones are holes until they come to the front or are swept out.
    Ring<Unacked> ring_;
    DeliveryIndex next_index_ = 0;
    std::uint64_t count_ = 0;
    std::uint64_t* gauge_;
    std::shared_ptr<MessageTally> tally_;
};

/// See Consumer::all_unacked.
inline constexpr std::uint64_t kUnackedFree = 16;

enum class ConsumerState : std::uint8_t {
    active,     // in its queue's round
    parked,     // waits for a credit
    waiting,    // another one is the queue's single active consumer
    cancelled,  // hands out nothing any more; what is in hand stays
};

struct Consumer {
    using Link = boost::intrusive::list_member_hook<
        boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

    /// `all_unacked`: see there.
    explicit Consumer(Credit& all_unacked)
        : all_unacked(&all_unacked), unacked(&all_unacked.used) {}

    ChannelState* channel = nullptr;
    /// Null once the queue is gone or the consumer is cancelled.
    Queue* queue = nullptr;
    ConsumerSlot slot = 0;
    Bytes tag;
    /// Of basic.consume.
    amqp::Table arguments;
    bool no_ack = false;
    bool exclusive = false;
    /// x-priority: the highest with credit come first.
    std::int64_t priority = 0;
    /// basic.qos, per consumer; limit 0 = none.
    Credit prefetch;
    SlowStart slow_start;
    /// A timer checks at this monotonic time whether slow_start opens.
    std::optional<Milliseconds> slow_start_check;
    /// basic.qos with global: one window for the channel. Ack mode only.
    Credit* channel_credit = nullptr;
    /// Octets on their way to the connection (kDeliveryWindowBytes).
    Credit* session_credit = nullptr;
    /// Octets that all clients have in hand. Where they are too many, who has kUnackedFree messages or more gets nothing.
    Credit* all_unacked;
    UnackedList unacked;
    /// At this time of CoreContext::elapsed(), the client last settled a delivery that was older
    /// than all in `unacked`. Until then, those may have waited in its buffer.
    Milliseconds advanced_at{0};
    /// The consumer's x-consumer-timeout replaces the timeout of its queue.
    std::optional<Milliseconds> own_timeout;
    /// It is null unless the queue is a stream, whose entries in `unacked` have only a seq.
    std::shared_ptr<StreamCursor> cursor;
    ConsumerState state = ConsumerState::cancelled;
    /// This is its place among its queue's consumers, unless it is cancelled.
    std::list<Consumer*>::iterator place;
    /// This links it into its queue's round while it is active.
    Link round_link;
    /// This links a consumer of the SQS endpoint into Queue::leasing.
    Link leasing_link;
    /// Which of the core's hand-outs was its last one.
    std::uint64_t served_at = 0;
    /// The credit that it is parked on, if any.
    Credit* parked_on = nullptr;
    /// This is its index in that credit's list.
    std::size_t parked_at = 0;
    /// Never reused in a process; timers hold it. 0 once its client has cancelled it.
    std::uint64_t id = 0;
};

}  // namespace lvt::broker
