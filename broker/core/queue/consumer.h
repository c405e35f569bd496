// Consumer: a subscription, with the messages that it has in hand. Unacked: such a message.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/queue/credit.h"
#include "protocol/base/clock.h"
#include "protocol/base/ring.h"
#include "storage/types.h"

#include <boost/intrusive/list_hook.hpp>

#include <limits>
#include <list>
#include <memory>

namespace lvt::broker {

struct ChannelState;
struct Queue;
class QueueMachine;
struct StreamCursor;

/// A message in a queue, ready or in hand.
struct QueuedMessage {
    storage::Seq seq = 0;
    MessagePtr message;
    /// Hand-outs so far.
    std::uint32_t delivery_count = 0;
    /// Hand-outs that count as failed: the client had the message in hand.
    std::uint16_t return_count = 0;
    /// It may have been handed out before: the redelivered flag.
    bool delivered = false;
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

private:
    /// Of memory, what its message pins and its own.
    static std::uint64_t charge_of(const Unacked& unacked) {
        return sizeof(Unacked) + (unacked.entry.message ? unacked.entry.message->charge() : 0);
    }
    void sweep();
    /// Of the first entry whose index is not below.
    std::size_t position(DeliveryIndex index) const;

    /// Ascending by index; settled ones are holes until they come to the front or are swept out.
    Ring<Unacked> ring_;
    DeliveryIndex next_index_ = 0;
    std::uint64_t count_ = 0;
    std::uint64_t* gauge_;
    std::shared_ptr<MessageTally> tally_;
};

/// How many messages an ack-mode consumer without basic.qos may have in hand. It starts small and doubles when
/// the client shows that it works in bulk: it has acked a whole window and had nothing left, or it acks nothing at all for so long
/// that it waits for more. The wait is counted in ticks of the core's timer, not by the clock: where the whole machine is late, the
/// client is too, and that says nothing of how it works.
class SlowStart {
public:
    SlowStart() = default;
    /// `first_window` 0: unlimited at once.
    explicit SlowStart(std::uint32_t first_window) : window_(first_window) {}

    bool limited() const { return window_ != 0; }
    std::uint64_t window() const {
        return window_ ? window_ : std::numeric_limits<std::uint64_t>::max();
    }
    /// The window has just become full.
    void on_full() { full_ = true; }
    bool full() const { return full_; }
    /// `count` were acked; `in_hand` are left.
    void on_settled(std::uint64_t count, std::uint64_t in_hand) {
        full_ = in_bulk_ = false;
        ticks_ = 0;
        settled_ += count;
        if (in_hand == 0 && settled_ >= window_) grow(2);
    }
    /// True where the window has been full without any ack for long enough: it has grown.
    bool on_tick() {
        if (!full_ || (!in_bulk_ && ++ticks_ < kPatienceTicks)) return false;
        // The first proof is the dear one: a client that is busy with what it has must not look like one that waits.
        grow(in_bulk_ ? 4 : 2);
        in_bulk_ = true;
        return true;
    }

private:
    static constexpr std::uint8_t kPatienceTicks = 4;

    void grow(std::uint64_t factor) {
        constexpr std::uint64_t kWindowMax = std::uint64_t{1} << 40;
        if (window_ < kWindowMax) window_ *= factor;
        settled_ = 0;
        full_ = false;
        ticks_ = 0;
    }

    std::uint64_t window_ = 0;
    std::uint64_t settled_ = 0;
    bool full_ = false;
    /// It grew by time, and no ack has come since.
    bool in_bulk_ = false;
    std::uint8_t ticks_ = 0;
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
    /// A timer will look at slow_start.
    bool slow_start_armed = false;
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
