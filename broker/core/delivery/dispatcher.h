// Dispatcher: runs the queues that have work. Each delivers to its consumers, and QueueLimits
// expires and drops messages before and after that.
#pragma once

#include "broker/core/delivery/queue_limits.h"

namespace lvt::broker {

/// Hears what queues do, for what is above them.
class QueueListener {
public:
    /// basic.gets that wait for the queue may go on.
    virtual void on_readable(Queue& queue) = 0;
    /// Only where a virtual host is traced.
    virtual void on_delivered(
        ChannelState& channel, const Queue& queue, const Message& message, bool redelivered) = 0;
    /// It holds nothing, and nobody has anything of it in hand.
    virtual void on_empty(Queue& queue) = 0;

protected:
    ~QueueListener() = default;
};

class Dispatcher final : public RefusingQueues {
public:
    Dispatcher(
        CoreContext& core, Paging& paging, Consumers& consumers, DeadLetters& dead_letters,
        QueueLimits& queue_limits, QueueListener& listener)
        : core_(core),
          paging_(paging),
          consumers_(consumers),
          dead_letters_(dead_letters),
          queue_limits_(queue_limits),
          listener_(listener) {}

    /// Those that are listed. What there is no room for stays listed, for the next turn.
    void run_all();
    void run(Queue& queue);
    void begin_turn();
    bool turn_has_room() const { return !core_.work.is_over() && hand_outs_ < hand_outs_end_; }

    bool refuses(Queue& queue, const Message& message) override;
    /// How many queues have more to give up than their turn had room for.
    std::size_t behind() const { return behind_; }
    /// One of them has caught up since the last call.
    bool take_caught_up() { return std::exchange(caught_up_, false); }

    /// The journal knows that messages of it may have been handed out.
    bool may_hand_out(const Queue& queue) const;
    /// Another node may serve it too, for all that this one knows; or consumers come from another node, and have not told all that they have in
    /// hand.
    bool is_held_back(const Queue& queue) const {
        const ShardPlace* const shard = queue.entry.shard;
        if (!shard) return false;
        const Milliseconds now = core_.now.monotonic;
        return shard->surely_until <= now || shard->attaching ||
               (queue.claimed && queue.claimed->awaits() && now < queue.claims_until);
    }
    /// Commits the delivery count of a redelivered message of a replicated quorum queue, so that
    /// x-delivery-count stays exact after a failover. The next leader infers a first delivery.
    void log_redelivery(Queue& queue, const QueuedMessage& entry);
    /// Has the journal know it.
    void open(Queue& queue);
    /// Drops all that is ready. Answers how many.
    std::uint64_t purge(Queue& queue);
    /// It is about to go: no commit and no timer is to find it.
    void forget(Queue& queue);

private:
    /// Returns whether the queue must wait for some of its delayed retries, because those of all
    /// queues use too much memory.
    bool has_too_many_retries(const Queue& queue) const {
        const std::uint64_t limit = core_.options.unacked_bytes_max;
        return queue.held && queue.held->delayed_count() >= kUnackedFree && limit != 0 &&
               core_.retry_bytes > limit / 2;
    }
    void hand_out(Queue& queue);
    void hand_out(Queue& queue, Consumer& consumer);
    void run_delayed(Queue& queue);
    /// Returns false if the turn or the room in transit has ended before the due messages.
    bool release_due(Queue& queue, std::uint64_t now);
    void note_behind(Queue& queue, bool behind);

    CoreContext& core_;
    Paging& paging_;
    Consumers& consumers_;
    DeadLetters& dead_letters_;
    QueueLimits& queue_limits_;
    QueueListener& listener_;
    std::size_t behind_ = 0;
    /// Since the last look at publishers that wait for such a queue.
    bool caught_up_ = false;
    /// How many run() are under way.
    int runs_ = 0;
    /// To consumers; tells who was served last.
    std::uint64_t hand_outs_ = 0;
    /// hand_outs_ at which the turn has no room for more.
    std::uint64_t hand_outs_end_ = 0;
};

}  // namespace lvt::broker
