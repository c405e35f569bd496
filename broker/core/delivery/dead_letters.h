// DeadLetters: routes dead letters, delayed messages that are due, and messages that an operator
// moves.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/peer/remote_peers.h"

namespace lvt::broker {

class DeathHeaders;

/// Sends copies of messages to the queues of other nodes.
class MessageMover {
public:
    /// Returns true if copies are on their way, so that the original at `seq` is settled later.
    /// `original` is null if there is nothing to settle.
    virtual bool move(
        RemoteMoves moves, const Queue& from, storage::Seq seq, const MessagePtr& original) = 0;
    /// Without room, a queue that has no consumer lets no more messages expire.
    virtual bool has_room_in_transit(const Queue& from) const = 0;
    /// Returns true if the queue is not replicated, and its node cannot be reached.
    virtual bool is_down(const QueueEntry& target) const = 0;
    /// Returns the alarm of the node whose disk space limits the queue. Of its replicas, that is
    /// the leader, or the fullest one that a majority needs.
    virtual AlarmState alarm_at(const QueueEntry& target) const = 0;
    /// Returns the operators' moves that have messages of the queue in transit.
    virtual MovesInTransit find_moves(const Queue& from) const = 0;
    /// Returns how many messages the queue has. Unless it is the leader, this node knows that only
    /// from an answer to ask_for_backlog() that is newer than the last copy's arrival.
    virtual std::optional<std::uint64_t> count_backlog(const QueueEntry& target) const = 0;
    virtual void ask_for_backlog(const QueueEntry& target) const = 0;

protected:
    ~MessageMover() = default;
};

class DeadLetters {
public:
    DeadLetters(CoreContext& core, Enqueuer& enqueuer, MessageMover& mover)
        : core_(core), enqueuer_(enqueuer), mover_(mover) {}

    /// Dead-letters a message, if its queue is configured for that, and settles it. Requires that
    /// the message has been taken out of the queue.
    void discard(Queue& queue, QueuedMessage entry, DeathReason reason);
    /// Keeps a dead letter for a retry, because some of its targets lack it.
    void hold(Queue& queue, PendingDeadLetter death);
    /// Retries the queue's pending dead letters that are due.
    void try_again(Queue& queue);
    /// Dead-letters the message for each queue that rejected it and has reject-publish-dlx.
    void add_rejected(const Enqueued& enqueued);
    /// Routes a delayed message that has become due. Returns false if it must wait.
    bool release_delayed(Queue& queue, const QueuedMessage& entry);
    /// Returns true, and warns, if the CopyBudget holds such a copy back.
    bool lacks_disk(const Route& route, const Message& message, bool is_urgent);

    /// Moves a message: puts `copy` into `to` and settles the original, which has been taken out of
    /// `from`. Another node may reject the copy.
    void send(
        Queue& from, const QueuedMessage& original, const MessagePtr& copy, QueueEntry& to,
        const std::shared_ptr<MoveProgress>& progress = {});
    /// Enqueues a message that the broker has made and that has no original, such as an event.
    void publish(const Route& route, const MessagePtr& message);
    /// Puts the message back into its place in the queue.
    void requeue(Queue& queue, QueuedMessage entry);

    const MessageMover& mover() const { return mover_; }

private:
    /// Tracks the targets of an at-least-once dead letter.
    struct Arrivals {
        /// These queues have a copy.
        std::vector<storage::QueueUid>& arrived;
        /// A target queue is full, or there is no target.
        bool misses = false;
    };

    void dead_letter_or_drop(Queue& queue, PendingDeadLetter death);
    void send_or_hold(Queue& queue, PendingDeadLetter death);
    /// If `arrivals` is null, a copy that does not arrive is lost.
    RemoteMoves dead_letter(
        Queue& queue, const Message& message, DeathReason reason, Arrivals* arrivals);
    /// Routes a message that the broker has made from one in `from`. A null `exchange` is the
    /// default exchange, and `deaths` is null unless the message is a dead letter.
    Route find_targets(
        const Queue& from, Exchange* exchange, const Message& message, const DeathHeaders* deaths,
        const Arrivals* arrivals);
    /// Makes the dead letter an ordinary message of its queue again.
    void give_up(Queue& queue, PendingDeadLetter death);
    /// Sends the copies. The replies decide whether the original is settled, held or requeued.
    void send_elsewhere(RemoteMoves moves, const Queue& from, RemoteMove::Original original);
    /// Returns the copies for other nodes. `exempt` accepts the message even when it is full.
    RemoteMoves put(
        const Route& route, const MessagePtr& message, const Queue* exempt, Arrivals* arrivals);

    CoreContext& core_;
    Enqueuer& enqueuer_;
    MessageMover& mover_;
    /// The dead letter of a rejected message is not dead-lettered again by another full queue.
    /// Queues that share an exchange would multiply it without end.
    bool is_adding_rejected_ = false;
    Milliseconds next_disk_warning_{0};
};

}  // namespace lvt::broker
