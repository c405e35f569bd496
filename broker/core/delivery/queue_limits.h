// QueueLimits: the limits and timers of a queue. It drops expired and overflowing messages,
// requeues overdue and reserved ones, and reports unused queues (x-expires).
#pragma once

#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/requeue.h"

#include <optional>
#include <set>
#include <utility>

namespace lvt::broker {

/// Returns the time on the message clock at which the message expires, if it ever does.
std::optional<std::uint64_t> expiry_of(const Message& message, const Queue& queue);
/// Returns whether a new leader still counts messages that clients hold as ready. Until their
/// claims are in, the queue must not drop, purge or count its messages. `now` is monotonic.
bool awaits_claims(const Queue& queue, Milliseconds now);

class QueueLimits {
public:
    QueueLimits(CoreContext& core, Paging& paging, Requeue& returns, DeadLetters& dead_letters)
        : core_(core), paging_(paging), requeue_(returns), dead_letters_(dead_letters) {}

    /// Makes QueueEntry::settings anew: it was declared, recovered, or its policy has changed. `like`: it may have the same settings.
    void apply_settings(QueueEntry& entry, const QueueEntry* like = nullptr);
    /// Makes what it hands out anew of its record: at a start, or where this node comes to serve it.
    void restore(Queue& queue);
    /// Somebody uses it (x-expires).
    void touch(Queue& queue);

    /// Before its hand-outs: what came in this turn is handed out first, whatever its time.
    void begin_turn(Queue& queue) {
        drop_expired(queue, static_cast<std::uint64_t>(queue.fresh_since.count()), 1);
    }
    /// After them: what a consumer could take at once neither expires nor overflows. True where it came to the end.
    bool end_turn(Queue& queue);
    /// What expired up to `now_ms`, at the head of each priority. What was never handed out may stay for `grace_ms` more.
    void drop_expired(Queue& queue, std::uint64_t now_ms, std::uint64_t grace_ms = 0);
    /// With one more it would hold more than it may.
    bool has_room_for(const Queue& queue, const Message& message) const;
    /// Reserves the unacknowledged messages of a consumer that comes from the previous leader.
    /// Returns false if some of them must be read from the store first.
    bool reserve(Queue& queue, const std::vector<ClaimedMessage>& messages);

    // Timers.

    void arm(Queue& queue, Milliseconds when);
    /// Clients have its messages in hand.
    void arm_ack_timeout(Queue& queue);
    /// Starts the timer that frees the queue's deduplication IDs after its last send.
    void arm_deduplication(Queue& queue);
    void disarm(Queue& queue);
    std::optional<Milliseconds> next_timer() const {
        return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
    }
    /// Runs what is due. Answers queues that nobody has used for so long that they are to go.
    std::vector<storage::QueueUid> run_timers();

private:
    void expire_deduplication(Queue& queue);
    std::optional<Milliseconds> ack_timeout(const Queue& queue) const;
    /// Those whose time is up. Answers when the next ones are due.
    std::optional<Milliseconds> release_held(Queue& queue, std::unique_ptr<ReservedMessages>& held);

    CoreContext& core_;
    Paging& paging_;
    Requeue& requeue_;
    DeadLetters& dead_letters_;
    /// (monotonic deadline, queue); at most one a queue.
    std::set<std::pair<Milliseconds, storage::QueueUid>> timers_;
};

}  // namespace lvt::broker
