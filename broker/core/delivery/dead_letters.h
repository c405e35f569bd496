// DeadLetters: routes dead letters, delayed messages that are due, and messages that an operator
// moves. An original stays in its queue until each target has a copy.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/peer/remote_peers.h"

namespace lvt::broker {

class DeathHeaders;

/// Sends copies of messages to the queues of other nodes.
class MessageMover {
public:
    /// Sends the copies. They share one original, which is settled later, or have none.
    virtual void move(RemoteMoves moves) = 0;
    /// Without room, a queue that has no consumer lets no more messages expire.
    virtual bool has_room_in_transit(const Queue& from) const = 0;
    /// Returns true if the queue is not replicated, and its node cannot be reached.
    virtual bool is_down(const QueueEntry& target) const = 0;
    /// Returns the operators' moves that have messages of the queue in transit.
    virtual MovesInTransit find_moves(const Queue& from) const = 0;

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
    /// Keeps a dead letter or a due message for a retry, because some of its targets lack it.
    void hold(Queue& queue, PendingDeadLetter death);
    /// Settles a dead letter or a due message that has reached all its targets.
    void finish(Queue& queue, const PendingDeadLetter& death, bool is_dropped = false);
    /// Schedules a retry of the messages whose target on this node may have room again.
    void wake_waiting() {
        if (!full_targets_.empty()) [[unlikely]]
            check_full_targets();
    }
    /// Retries the queue's waiting messages that are due.
    void try_again(Queue& queue);
    /// Dead-letters a publisher's message for each queue that rejected it and has reject-publish-dlx.
    void add_rejected(const Enqueued& enqueued);
    /// Routes a delayed message that has become due. Returns false if it must stay in place.
    bool release_delayed(Queue& queue, const QueuedMessage& entry);
    /// Works alike for a message that goes to its exchange's replicated queue, due or not.
    bool pass_on_delayed(Queue& queue, const QueuedMessage& entry);
    /// Drops the queue's dead letters that wait for disk space, and returns their number.
    std::uint64_t purge(Queue& queue);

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
    /// A message that the broker has made from one in a queue, and the queues that it is routed to.
    struct Copy {
        /// It is null if the dead-letter exchange does not exist.
        MessagePtr message;
        Route route;
    };

    /// Describes a target when it has rejected a message. Any change may have made room.
    struct FullTarget {
        std::uint64_t ready = 0;
        std::uint64_t topology_epoch = 0;
        bool has_taker = false;
        bool lacks_share = false;

        bool operator==(const FullTarget&) const = default;
    };

    /// Returns false, and warns, if the DiskCredit has no space for the copy.
    bool has_space(const Copy& copy);
    FullTarget describe(Queue& target) const;
    void check_full_targets();
    Copy dead_letter(const Queue& queue, const Message& message, DeathReason reason);
    Copy due_message(const Queue& queue, const Message& message);
    /// Gives the copy to the targets that accept it. Settles the original if no other one is left.
    void send_or_hold(Queue& queue, PendingDeadLetter death, Copy copy);
    /// Removes the targets that have the message already, or cannot take it now.
    void leave_out_targets(const Queue& queue, PendingDeadLetter& death, Copy& copy, bool& misses);
    /// Routes a message that the broker has made from one in `from`. A null `exchange` is the
    /// default exchange, and `deaths` is null unless the message is a dead letter.
    Route find_targets(
        const Queue& from, Exchange* exchange, const Message& message, const DeathHeaders* deaths);
    /// Makes the dead letter an ordinary message of its queue again.
    void give_up(Queue& queue, PendingDeadLetter death);
    /// Sends the copies. The replies decide whether the original is settled, held or requeued.
    void send_elsewhere(RemoteMoves moves, RemoteMove::Original original);
    /// Enqueues the message in this node's queues. `exempt` accepts it even when it is full.
    Enqueued put(const Route& route, const MessagePtr& message, const Queue* exempt);
    /// Gives a copy that has no original to those of its targets that accept it.
    void offer(const Route& route, const MessagePtr& message, const Queue* exempt);

    CoreContext& core_;
    Enqueuer& enqueuer_;
    MessageMover& mover_;
    /// The keys are pairs of a source and a target.
    std::map<std::pair<storage::QueueUid, storage::QueueUid>, FullTarget> full_targets_;
    Milliseconds next_disk_warning_{0};
};

}  // namespace lvt::broker
