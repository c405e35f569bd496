// QueueLimits: the limits and timers of a queue. It drops expired and overflowing messages,
// requeues overdue and reserved ones, and reports unused queues (x-expires).
#pragma once

#include "broker/core/delivery/message_expiry.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/requeue.h"

#include <optional>
#include <set>
#include <utility>

namespace lvt::broker {

/// Returns whether a new leader still counts messages that clients hold as ready. The queue
/// neither delivers nor counts its messages then, but waits only briefly for a slow node. `now` is monotonic.
bool awaits_claims(const Queue& queue, Milliseconds now);
/// Returns whether a purge would take messages that only look ready, because any node has yet
/// to claim them, or the queue has not read its retries and waiting dead letters since a start.
bool must_delay_purge(const CoreContext& core, const Queue& queue);
/// Fails if damage keeps the queue from reading such messages, so that waiting would not help.
amqp::AmqpResult<void> check_purgeable(const Queue& queue);

class QueueLimits {
public:
    QueueLimits(CoreContext& core, Paging& paging, Requeue& returns, DeadLetters& dead_letters)
        : core_(core), paging_(paging), requeue_(returns), dead_letters_(dead_letters) {}

    /// Rebuilds QueueEntry::settings after a declare, a recovery or a change of policy. If `like`
    /// has the same arguments and policy, its settings are copied.
    void apply_settings(QueueEntry& entry, const QueueEntry* like = nullptr);
    /// Rebuilds the queue from its record, at a start or when this node becomes its leader.
    void restore(Queue& queue);
    /// Records a use of the queue, for x-expires.
    void touch(Queue& queue);
    /// No queue expires while clients cannot use it, and its time starts again afterwards.
    void set_refuses_clients(bool refuses);

    /// Drops expired messages before the queue delivers. A message that has arrived in this turn
    /// gets its chance to be delivered, whatever its TTL.
    void begin_turn(Queue& queue) {
        drop_expired(queue, static_cast<std::uint64_t>(queue.fresh_since.count()), 1);
    }
    /// Applies the limits after the queue has delivered, so that a message that a consumer takes at
    /// once neither expires nor overflows. Returns false if the turn has run out of time.
    bool end_turn(Queue& queue);
    /// Drops the messages at the head of each priority that have expired by `now_ms`. A message
    /// that was never delivered may stay `grace_ms` longer. With `is_for_get`, it does not wait for
    /// room in transit.
    void drop_expired(
        Queue& queue, std::uint64_t now_ms, std::uint64_t grace_ms = 0, bool is_for_get = false);
    /// Prepares the next retry of the queue's PendingDeadLetters, which it must have.
    void watch_waiting(Queue& queue);
    /// Arms the timer of a queue that waits for disk space or for a majority.
    void retry_soon(Queue& queue);
    /// Returns true, and arms the timer, if the queue's copies would pile up in memory.
    bool wait_for_journal(Queue& queue);
    /// Returns true if no client may get the first message, because it has expired and waits for
    /// the journal, or because too many dead letters wait for disk space.
    bool is_blocked_by_dead_letters(Queue& queue);
    /// Returns false if the message would make the queue exceed a length limit.
    bool has_room_for(const Queue& queue, const Message& message) const;
    /// Returns true if a drop-head queue has room for the message only until others come back that
    /// no AMQP consumer works on, such as retries and the messages that the SQS endpoint holds.
    bool overflows_later(const Queue& queue, const Message& message) const;
    /// Reserves the unacknowledged messages of a consumer that comes from the previous leader.
    /// Returns false if some of them must be read from the store first.
    bool reserve(Queue& queue, const std::vector<ClaimedMessage>& messages);

    // Makes the queue's timer fire no later than the monotonic time `when`.

    void arm(Queue& queue, Milliseconds when);
    std::optional<Milliseconds> ack_timeout(const Queue& queue) const;
    /// Works like arm(), for a time of CoreContext::elapsed().
    void arm_elapsed(Queue& queue, Milliseconds when) {
        arm(queue, core_.now.monotonic + when - core_.elapsed());
    }
    /// Starts the ack timeout of a queue that has unacknowledged messages.
    void arm_ack_timeout(Queue& queue);
    /// Starts the timer that frees the queue's deduplication IDs after its last send.
    void arm_deduplication(Queue& queue);
    void disarm(Queue& queue);
    std::optional<Milliseconds> next_timer() const {
        return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
    }
    /// Makes the next run_timers() run all timers. One that runs early just arms itself again.
    void make_timers_due();
    /// Runs the timers that are due. Returns the queues that must be deleted as unused.
    std::vector<storage::QueueUid> run_timers();

private:
    /// Returns true if expired messages must stay in the queue until their copies have room.
    bool awaits_transit(const Queue& queue) const;
    /// Returns true if deleting the queue could lose messages that belong in another queue by now.
    bool owes_dead_letters(const Queue& queue) const;
    void expire_deduplication(Queue& queue);
    /// Requeues the reserved messages whose time is up, and arms the timer for the next ones.
    void release_held(Queue& queue, std::unique_ptr<ReservedMessages>& held, std::uint64_t now_ms);

    CoreContext& core_;
    Paging& paging_;
    Requeue& requeue_;
    DeadLetters& dead_letters_;
    /// Each queue has at most one entry, with its monotonic deadline.
    std::set<std::pair<Milliseconds, storage::QueueUid>> timers_;
    bool refuses_clients_ = false;
};

}  // namespace lvt::broker
