#include "broker/core/delivery/requeue.h"

#include "broker/core/context/message_counts.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/queue/duplicate_filter.h"

#include <algorithm>
#include <map>

namespace lvt::broker {

namespace {

/// If a closing channel has never acknowledged anything, this many deliveries count as failed.
constexpr std::uint64_t kTriedWithoutAck = 8;
/// One step requeues at most this many messages of a slot. The rest follows later.
constexpr std::uint64_t kReturnedAtOnce = 20'000;

DeliveryIndex encoded_of(
    const std::vector<SlotProgress>& progress, ChannelId channel, ConsumerSlot slot,
    const UnackedList& list) {
    for (const SlotProgress& entry : progress) {
        if (entry.channel == channel && entry.slot == slot) return entry.encoded;
    }
    return list.next_index();
}

/// Returns true if the client has probably tried the message and failed. Either it acknowledged a
/// later one, or it acknowledged nothing and this was among its first deliveries.
bool counts_as_failed(const ChannelState& channel, const Unacked& unacked) {
    if (channel.last_acked_ordinal) return unacked.ordinal < *channel.last_acked_ordinal;
    return unacked.ordinal < kTriedWithoutAck;
}

/// Returns how long a requeued message waits, or 0.
std::uint64_t retry_delay_ms(
    const QueueSettings& settings, const QueuedMessage& entry, ReturnedBy by) {
    const DelayedRetry kind =
        by == ReturnedBy::client ? DelayedRetry::returned : DelayedRetry::failed;
    if (settings.delayed_retry != DelayedRetry::all && settings.delayed_retry != kind) return 0;
    const std::uint64_t min = settings.retry_min_ms.value_or(0);
    if (by == ReturnedBy::broker || min == 0) return 0;
    // An imported or recovered argument has not been checked, so a century bounds it.
    constexpr std::uint64_t kCenturyMs = 3'153'600'000'000;
    const std::uint64_t max = std::min(settings.retry_max_ms.value_or(min), kCenturyMs);
    const std::uint64_t count = std::max<std::uint64_t>(entry.delivery_count, 1);
    return count > max / min ? max : min * count;
}

ReservedMessages& reservations_of(Queue& queue) {
    if (!queue.held) queue.held = std::make_unique<ReservedMessages>();
    // QueueLimits arms the timer in the queue's next run.
    queue.needs_limit_checks = true;
    return *queue.held;
}

}  // namespace

bool Requeue::delay_retry(Queue& queue, QueuedMessage& entry, ReturnedBy by) {
    const std::uint64_t delay = retry_delay_ms(queue.entry.settings, entry, by);
    if (delay == 0) return false;
    if (core_.commits.keeps(queue) && entry.message->persistent()) {
        // A lease without a secret keeps the delay through a restart or a failover.
        const MessageLease lease{static_cast<std::uint64_t>(core_.now.wall.count()) + delay, 0};
        core_.commits.add_lease(
            queue, entry, lease, core_.now.monotonic + core_.options.state_interval);
    }
    queue.count_unacked(*entry.message);
    reservations_of(queue).delay(std::move(entry), core_.wall_ms() + delay, core_.retry_bytes);
    return true;
}

void Requeue::requeue(Queue& queue, std::vector<QueuedMessage> entries, ReturnedBy by) {
    std::vector<QueuedMessage> in_place;
    std::vector<QueuedMessage> to_tail;
    const auto& limit = queue.entry.settings.delivery_limit;
    const bool is_quorum = queue.entry.settings.type == QueueType::quorum;
    const bool to_the_tail =
        is_quorum && !limit && (by == ReturnedBy::client || by == ReturnedBy::rejection);
    const std::uint64_t returns_max =
        limit ? 0
              : queue.entry.settings.poison_returns_max.value_or(core_.options.poison_returns_max);
    for (QueuedMessage& entry : entries) {
        if (limit && entry.delivery_count > *limit) {
            dead_letters_.discard(queue, std::move(entry), DeathReason::delivery_limit);
            continue;
        }
        if (delay_retry(queue, entry, by)) continue;
        const bool poison = (returns_max && entry.return_count >= returns_max) ||
                            (to_the_tail && entry.delivery_count > 0);
        (poison ? to_tail : in_place).push_back(std::move(entry));
    }
    const bool on_disk = core_.commits.keeps(queue);
    for (const QueuedMessage& entry : in_place) {
        if (!on_disk || !entry.message->persistent()) continue;
        if (entry.return_count == 0 && !limit && !is_quorum) continue;
        core_.commits.add_counts(queue, entry, core_.now.monotonic + core_.options.state_interval);
    }
    queue.order.requeue(std::move(in_place));
    for (QueuedMessage& entry : to_tail) {
        entry.return_count = 0;
        QueuedMessage moved = entry;
        const auto id = queue.duplicates ? queue.duplicates->id_of(entry.seq) : std::nullopt;
        core_.settle(queue, entry.seq, *entry.message);
        moved.seq = queue.order.enqueue(std::move(entry));
        if (on_disk && moved.message->persistent()) {
            queue.persistents.add(*moved.message);
            core_.commits.add_moved(
                moved, queue.uid, core_.now.monotonic + core_.options.publish_interval);
        } else if (on_disk) {
            queue.changes.pass_over(moved.seq);
        }
        if (id) move_id(core_, queue, *id, *moved.message);
    }
    // No node repeats a requeue after a failover, so its count is committed at once.
    if (is_quorum && queue.entry.replicated) core_.commits.request();
    core_.list_to_run(queue);
}

void Requeue::return_all(
    ChannelState& channel, UnackedList& list, DeliveryIndex encoded, std::size_t most) {
    const DeliveryIndex end = list.end_of_first(most);
    const DeliveryIndex sent = std::min(encoded, end);
    if (times_its_own_messages(core_, channel)) {
        return_leased(list, sent);
    } else {
        requeue_range(list, {0, sent}, ReturnedBy::loss, [&](Queue&, Unacked& unacked) {
            if (counts_as_failed(channel, unacked)) ++unacked.entry.return_count;
        });
    }
    requeue_range(list, {sent, end}, ReturnedBy::broker, [&](Queue& queue, Unacked& unacked) {
        count_taken_back(queue, channel, unacked.was_delivered);
        unacked.entry.delivered = unacked.was_delivered;
        --unacked.entry.delivery_count;
    });
}

void Requeue::return_leased(UnackedList& list, DeliveryIndex end) {
    std::vector<DeliveryIndex> running;
    list.for_each([&](const Unacked& one) {
        if (one.index < end && one.handed_out_at > core_.elapsed()) running.push_back(one.index);
    });
    for (const DeliveryIndex index : running) {
        list.take_range(index, index + 1, [&](Unacked&& one) {
            Queue* const queue = core_.topology.find_queue(one.queue);
            if (!queue) return;
            ReservedMessages& held = reservations_of(*queue);
            if (one.is_retry) held.count_retry(one.entry, core_.retry_bytes);
            const Milliseconds left = one.handed_out_at - core_.elapsed();
            held.hold(
                std::move(one.entry), core_.wall_ms() + static_cast<std::uint64_t>(left.count()));
            core_.list_to_run(*queue);
        });
    }
    requeue_range(list, {0, end}, ReturnedBy::broker, [](Queue&, Unacked&) {});
}

bool Requeue::return_most(ChannelState& channel, const std::vector<SlotProgress>& progress) {
    const auto return_some = [&](ConsumerSlot slot, UnackedList& list) {
        if (list.count() <= kReturnedAtOnce) return false;
        return_all(channel, list, encoded_of(progress, channel.id, slot, list), kReturnedAtOnce);
        core_.client_work.add_settles(kReturnedAtOnce);
        return true;
    };
    for (const auto& consumer : channel.consumers) {
        if (!consumer || consumer->unacked.count() <= kReturnedAtOnce) continue;
        // The consumer gets no more deliveries. It stays listed, since its queue may be deleted.
        consumer->prefetch.limit = 1;
        return !return_some(consumer->slot, consumer->unacked);
    }
    return !return_some(0, channel.gets);
}

void Requeue::return_range(UnackedList& list, DeliveryRange range) {
    requeue_range(list, range, ReturnedBy::client, [](Queue&, Unacked&) {});
}

template <class Adjust>
void Requeue::requeue_range(
    UnackedList& list, DeliveryRange range, ReturnedBy by, Adjust&& adjust) {
    std::map<storage::QueueUid, std::vector<QueuedMessage>> returned;
    list.take_range(range.first, range.end, [&](Unacked&& unacked) {
        Queue* const queue = core_.topology.find_queue(unacked.queue);
        if (!queue) return;
        queue->uncount_unacked(*unacked.entry.message);
        adjust(*queue, unacked);
        returned[queue->uid].push_back(std::move(unacked.entry));
    });
    for (auto& [uid, entries] : returned)
        requeue(*core_.topology.find_queue(uid), std::move(entries), by);
    consumers_.release(core_.all_unacked, 0);
}

std::optional<Milliseconds> Requeue::requeue_overdue(Queue& queue, Milliseconds timeout) {
    std::optional<Milliseconds> next;
    std::vector<QueuedMessage> overdue;
    for (Consumer* const consumer : queue.consumers.all()) {
        if (times_its_own_messages(core_, *consumer->channel)) continue;
        UnackedList& list = consumer->unacked;
        const bool closes = core_.options.features.timeout_closes_channel;
        // A worker that is behind would get the contents of its buffer again and again, and would
        // reach each copy too late. So the time counts from its last step.
        const Milliseconds since = closes ? Milliseconds(0) : consumer->advanced_at;
        std::uint64_t count = 0;
        while (const Unacked* const oldest = list.oldest()) {
            const Milliseconds due = std::max(oldest->handed_out_at, since) + timeout;
            if (due > core_.elapsed()) {
                next = std::min(next.value_or(due), due);
                break;
            }
            list.take_range(oldest->index, oldest->index + 1, [&](Unacked&& unacked) {
                queue.uncount_unacked(*unacked.entry.message);
                ++unacked.entry.return_count;
                overdue.push_back(std::move(unacked.entry));
            });
            ++count;
        }
        if (count > 0 && closes)
            overdue_channels_.emplace_back(key_of(*consumer->channel), timeout);
        consumers_.release(consumer->prefetch, count);
        consumers_.release(consumer->channel->credit, count);
    }
    if (overdue.empty()) return next;
    requeue(queue, std::move(overdue), ReturnedBy::loss);
    consumers_.release(core_.all_unacked, 0);
    return next;
}

void Requeue::close_overdue_channels(Sessions& sessions) {
    for (const auto& [key, timeout] : std::exchange(overdue_channels_, {})) {
        ChannelState* const channel = sessions.find_channel(key);
        if (!channel || channel->session->closing) continue;
        sessions.fail(
            *channel,
            {amqp::ReplyCode::precondition_failed,
             fmt::format(
                 "delivery acknowledgement on channel {} timed out. Timeout value used: {} ms. "
                 "This timeout value can be configured, see consumers doc guide to learn more",
                 channel->id.value(),
                 timeout.count())});
    }
}

std::vector<DeliveryRange> outside_transaction(
    const ChannelState& channel, ConsumerSlot slot, DeliveryIndex end) {
    std::vector<DeliveryRange> inside;
    for (const Settle& settle : channel.transaction.settles) {
        if (settle.slot == slot) inside.push_back({settle.first, settle.first + settle.count});
    }
    std::sort(inside.begin(), inside.end(), [](const auto& a, const auto& b) {
        return a.first < b.first;
    });
    std::vector<DeliveryRange> outside;
    DeliveryIndex at = 0;
    for (const DeliveryRange& range : inside) {
        if (at < range.first) outside.push_back({at, range.first});
        at = range.end;
    }
    if (at < end) outside.push_back({at, end});
    return outside;
}

}  // namespace lvt::broker
