#include "broker/core/delivery/settlement.h"

#include "broker/core/context/await_ack_barrier.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/delivery/attempts.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A consumer lags if more than this many messages are ready. About as many are then read from a
/// publisher at once.
constexpr std::uint64_t kMessagesBehind = 128;
/// A publish takes about this many bytes in addition to its body.
constexpr std::uint64_t kFramingBytes = 96;
constexpr std::size_t kReadBytesMin = 16 * 1024;
constexpr Milliseconds kBehindFor{20};

/// Keeps an ack or a discard for the shard's next leader. For a forwarded session, the client's
/// node does that itself.
[[gnu::noinline]] void keep_outcome(
    CoreContext& core, ChannelState& channel, const Queue& queue, const QueuedMessage& entry,
    Outcome outcome) {
    if (channel.session->internal || !entry.message->persistent()) return;
    PendingAcks::OfShard& open = await_ack_barrier(core, channel, queue.entry.home);
    append_to_runs(open.runs_of(outcome), queue.uid, entry.seq);
}

/// Requeues a message that has waited for its retry at the SQS endpoint, without a second delay.
[[gnu::noinline]] void end_retry(Requeue& requeue, Queue& queue, QueuedMessage entry) {
    queue.uncount_unacked(*entry.message);
    requeue.requeue(queue, {std::move(entry)}, ReturnedBy::broker);
}

void count_return(QueuedMessage& entry, ReturnedBy by, bool is_oldest) {
    if (by == ReturnedBy::unused || (by == ReturnedBy::recovery && !is_oldest))
        entry.spare();
    else
        ++entry.return_count;
}

}  // namespace

[[gnu::flatten]] void Settlement::settle(ChannelState& channel, const Settle& command) {
    Consumer* const consumer = command.slot ? channel.consumer(command.slot) : nullptr;
    if (command.slot && !consumer) return;
    UnackedList& list = consumer ? consumer->unacked : channel.gets;
    Queue* queue = nullptr;
    std::vector<QueuedMessage> returned;
    std::uint64_t count = 0;
    std::uint64_t acked = 0;
    const auto flush_acked = [&] {
        if (queue && acked) count_acked(*queue, channel, std::exchange(acked, 0));
    };
    const auto flush_returned = [&] {
        if (queue && !returned.empty())
            requeue_.requeue(*queue, std::exchange(returned, {}), command.by, command.delay_ms);
    };
    const Unacked* const oldest = list.oldest();
    const DeliveryIndex oldest_index = oldest ? oldest->index : 0;
    const Milliseconds held_since = oldest ? oldest->handed_out_at : Milliseconds(0);
    list.take_range(command.first, command.first + command.count, [&](Unacked&& unacked) {
        ++count;
        if (!queue || queue->uid != unacked.queue) {
            flush_returned();
            flush_acked();
            queue = core_.topology.find_queue(unacked.queue);
        }
        if (command.outcome == Outcome::ack) {
            channel.last_acked_ordinal =
                std::max(channel.last_acked_ordinal.value_or(0), unacked.ordinal);
        }
        if (!queue) return;
        // An SQS worker has no consumer, so the end of its lease counts as a use for x-expires.
        if (queue->leased) [[unlikely]]
            queue->last_used = core_.elapsed();
        if (queue->entry.replicated && command.outcome != Outcome::requeue) [[unlikely]]
            keep_outcome(core_, channel, *queue, unacked.entry, command.outcome);
        if (command.outcome == Outcome::requeue && unacked.is_retry) {
            end_retry(requeue_, *queue, std::move(unacked.entry));
        } else if (command.outcome == Outcome::requeue) {
            count_return(unacked.entry, command.by, unacked.index == oldest_index);
            queue->uncount_unacked(*unacked.entry.message);
            returned.push_back(std::move(unacked.entry));
        } else if (command.outcome == Outcome::discard) {
            queue->uncount_unacked(*unacked.entry.message);
            dead_letters_.discard(*queue, std::move(unacked.entry), DeathReason::rejected);
        } else {
            ++acked;
            queue->uncount_unacked(*unacked.entry.message);
            core_.settle(*queue, unacked.entry.seq, *unacked.entry.message);
        }
        if (queue->persistent) channel.last_ticket = core_.commits.ticket();
    });
    flush_returned();
    flush_acked();
    if (!core_.all_unacked.parked.empty()) consumers_.release(core_.all_unacked, 0);
    const Unacked* const next = list.oldest();
    const bool has_advanced = next && command.first < next->index;
    if (has_advanced && next->was_delivered && next->index != oldest_index) [[unlikely]]
        store_attempt(core_, channel, *next);
    if (!consumer) return;
    if (queue) note_backlog(*queue);
    if (has_advanced) consumer->advanced_at = core_.elapsed();
    consumer->prefetch.give_back(count);
    if (consumer->slow_start.is_limited() && count > 0) {
        consumer->slow_start.on_settled(
            count, command.first + command.count, list.count(), held_since, core_.elapsed());
    }
    consumers_.release(consumer->prefetch, 0);
    consumers_.release(channel.credit, count);
}

void Settlement::note_backlog(const Queue& queue) {
    const std::uint64_t ready = queue.order.ready();
    const Milliseconds until = core_.now.monotonic + kBehindFor;
    if (ready <= kMessagesBehind || behind_until_ == until) return;  // It is noted once per turn.
    const std::uint64_t each = queue.order.ready_body_bytes() / ready + kFramingBytes;
    read_bytes_behind_ = std::max<std::size_t>(kMessagesBehind * each, kReadBytesMin);
    behind_until_ = until;
}

}  // namespace lvt::broker
