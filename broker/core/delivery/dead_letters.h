// DeadLetters: routes dead letters, delayed messages that are due, and messages that an operator
// moves.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/peer/remote_peers.h"

namespace lvt::broker {

class DeathHeaders;

/// Takes copies to queues of other nodes.
class MessageMover {
public:
    /// True where the original, which stood there, is settled later: copies of it are on their way. No message: there is none to settle.
    virtual bool move(
        RemoteMoves moves, const Queue& from, storage::Seq seq, const MessagePtr& original) = 0;

protected:
    ~MessageMover() = default;
};

class DeadLetters {
public:
    DeadLetters(CoreContext& core, Enqueuer& enqueuer, MessageMover& mover)
        : core_(core), enqueuer_(enqueuer), mover_(mover) {}

    /// The queue, which has taken it out, gives it up: dead-letters it where it is to, and settles it.
    void discard(Queue& queue, QueuedMessage entry, DeathReason reason);
    /// Not all of its targets have it: it is kept for another try.
    void hold(Queue& queue, PendingDeadLetter death);
    /// What is due of that.
    void try_again(Queue& queue);
    /// Dead-letters the message for each queue that rejected it and has reject-publish-dlx.
    void add_rejected(const Enqueued& enqueued);
    /// The time of a delayed message has come.
    void release_delayed(Queue& queue, const QueuedMessage& entry);

    /// Puts `copy` into the queue `to`, in the place of the original, which was taken out of `from`. Another node may refuse it.
    void send(Queue& from, const QueuedMessage& original, const MessagePtr& copy, QueueEntry& to);
    /// Enqueues a message that the broker has made and that has no original, such as an event.
    void publish(const Route& route, const MessagePtr& message);
    /// It stands there again.
    void give_back(Queue& queue, QueuedMessage entry);

private:
    /// Of a message that has to arrive.
    struct Arrivals {
        /// Queues that have a copy.
        std::vector<storage::QueueUid>& arrived;
        /// A queue has no room, or there is none.
        bool misses = false;
    };

    void give_up(Queue& queue, PendingDeadLetter death);
    void send_or_hold(Queue& queue, PendingDeadLetter death);
    /// Null `arrivals`: what does not arrive is lost.
    RemoteMoves dead_letter(
        Queue& queue, const Message& message, DeathReason reason, Arrivals* arrivals);
    /// Routes a message that the broker itself made of one of `from`; null `exchange`: the default one, null `deaths`: it did not die.
    /// Answers what is on its way to other nodes.
    RemoteMoves forward(
        const Queue& from, Exchange* exchange, const MessagePtr& message,
        const DeathHeaders* deaths, Arrivals* arrivals);
    /// It is settled, held or given back when they have answered.
    void send_elsewhere(RemoteMoves moves, const Queue& from, RemoteMove::Original original);
    /// Returns the copies for other nodes. `exempt` accepts the message even when it is full.
    RemoteMoves put(
        const Route& route, const MessagePtr& message, const Queue* exempt, Arrivals* arrivals);

    CoreContext& core_;
    Enqueuer& enqueuer_;
    MessageMover& mover_;
};

}  // namespace lvt::broker
