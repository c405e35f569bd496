#include "broker/core/delivery/requeue.h"

#include "broker/core/context/message_counts.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/queue/duplicate_filter.h"
#include "protocol/base/log_text.h"

#include <algorithm>
#include <bit>
#include <map>

namespace lvt::broker {

namespace {

/// If a closing channel has never acknowledged anything, its client has probably tried this many.
constexpr std::uint64_t kTriedWithoutAck = 8;
/// One step requeues at most this many messages of a slot. The rest follows later.
constexpr std::uint64_t kReturnedAtOnce = 20'000;
/// A client's delay, or an imported or recovered argument, has not been checked. This is a century.
constexpr std::uint64_t kRetryDelayMaxMs = 3'153'600'000'000;

DeliveryIndex encoded_of(
    const std::vector<SlotProgress>& progress, ChannelId channel, ConsumerSlot slot,
    const UnackedList& list) {
    for (const SlotProgress& entry : progress) {
        if (entry.channel == channel && entry.slot == slot) return entry.encoded;
    }
    return list.next_index();
}

/// Returns true if the client has probably tried the message. Either it acknowledged a
/// later one, or it acknowledged nothing and this was among its first deliveries.
bool was_probably_tried(const ChannelState& channel, const Unacked& unacked) {
    if (channel.last_acked_ordinal) return unacked.ordinal < *channel.last_acked_ordinal;
    return unacked.ordinal < kTriedWithoutAck;
}

/// Returns how long a requeued message waits, or 0.
std::uint64_t retry_delay_ms(
    const QueueSettings& settings, const QueuedMessage& entry, ReturnedBy by, Random& random) {
    if (by == ReturnedBy::broker || by == ReturnedBy::unused) return 0;
    const bool is_returned = by == ReturnedBy::client || by == ReturnedBy::recovery;
    const DelayedRetry kind = is_returned ? DelayedRetry::returned : DelayedRetry::failed;
    if (settings.delayed_retry != DelayedRetry::all && settings.delayed_retry != kind) return 0;
    const std::uint64_t min = settings.retry_min_ms.value_or(0);
    if (min == 0) return 0;
    const std::uint64_t max = std::min(
        settings.retry_max_ms.value_or(settings.retries_exponentially ? kRetryDelayMaxMs : min),
        kRetryDelayMaxMs);
    const std::uint64_t count = std::max<std::uint64_t>(entry.delivery_count, 1);
    if (!settings.retries_exponentially) return count > max / min ? max : min * count;
    const bool is_capped = std::cmp_greater_equal(count, std::bit_width(max / min));
    const std::uint64_t most = is_capped ? max : min << count;
    const std::uint64_t least = std::min(std::max(most / 2, min), most);
    return least + random.next() % (most - least + 1);
}

ReservedMessages& reservations_of(Queue& queue) {
    if (!queue.held) queue.held = std::make_unique<ReservedMessages>();
    // QueueLimits arms the timer in the queue's next run.
    queue.needs_limit_checks = true;
    return *queue.held;
}

}  // namespace

bool Requeue::delay_retry(
    Queue& queue, QueuedMessage& entry, ReturnedBy by, std::uint64_t delay_ms) {
    const std::uint64_t delay = std::clamp(
        delay_ms, retry_delay_ms(queue.entry.settings, entry, by, core_.random), kRetryDelayMaxMs);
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

void Requeue::requeue(
    Queue& queue, std::vector<QueuedMessage> entries, ReturnedBy by, std::uint64_t delay_ms) {
    std::vector<QueuedMessage> in_place;
    std::vector<QueuedMessage> to_tail;
    std::uint64_t tail_bytes = 0;
    const auto& limit = queue.entry.settings.delivery_limit;
    const bool is_quorum = queue.entry.settings.type == QueueType::quorum;
    const bool counts = queue.entry.settings.counts_attempts;
    const bool is_by_client =
        by == ReturnedBy::client || by == ReturnedBy::rejection || by == ReturnedBy::recovery;
    const bool to_the_tail = is_quorum && !limit && is_by_client;
    const std::uint64_t returns_max =
        limit ? 0
              : queue.entry.settings.poison_returns_max.value_or(core_.options.poison_returns_max);
    for (QueuedMessage& entry : entries) {
        if (limit && entry.delivery_count > *limit && by != ReturnedBy::unused) {
            dead_letters_.discard(queue, std::move(entry), DeathReason::delivery_limit);
            continue;
        }
        if (delay_retry(queue, entry, by, delay_ms)) continue;
        const bool poison = (returns_max && entry.return_count >= returns_max) ||
                            (to_the_tail && entry.acquired_count() > 0);
        // A message at the tail is a new copy, so one without space keeps its place.
        const bool moves = poison && core_.disk.fits(queue.entry, *entry.message, tail_bytes);
        if (moves) tail_bytes += entry.message->charge();
        (moves ? to_tail : in_place).push_back(std::move(entry));
    }
    const bool on_disk = core_.commits.keeps(queue);
    for (const QueuedMessage& entry : in_place) {
        if (!on_disk || !entry.message->persistent()) continue;
        if (entry.return_count == 0 && !counts) continue;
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
    if (counts && queue.entry.replicated) core_.commits.request();
    core_.list_to_run(queue);
}

bool Requeue::blames_oldest(const ChannelState& channel, const UnackedList& list) const {
    if (list.is_overdue || who_ended(channel) == EndedBy::client) return true;
    // The loss of a node is a crash of the broker, which counts as delivery/attempts.h describes.
    const Queue* const queue = core_.topology.find_queue(list.oldest()->queue);
    return who_ended(channel) == EndedBy::node_loss && list.oldest()->was_delivered && queue &&
           queue->entry.settings.delivery_limit;
}

void Requeue::return_all(
    ChannelState& channel, UnackedList& list, DeliveryIndex encoded, std::size_t most) {
    if (list.count() == 0) return;
    const DeliveryIndex end = list.end_of_first(most);
    const DeliveryIndex sent = std::min(encoded, end);
    if (channel.session->traits.times_own_messages) {
        return_leased(list, sent);
    } else {
        if (!std::exchange(list.is_returning, true) && blames_oldest(channel, list)) {
            const DeliveryRange oldest{0, std::min(list.oldest()->index + 1, sent)};
            requeue_range(list, oldest, ReturnedBy::loss, [](Queue&, Unacked& unacked) {
                ++unacked.entry.return_count;
            });
        }
        requeue_range(list, {0, sent}, ReturnedBy::unused, [&](Queue&, Unacked& unacked) {
            unacked.entry.spare();
            if (who_ended(channel) == EndedBy::client && was_probably_tried(channel, unacked))
                ++unacked.entry.return_count;
        });
    }
    requeue_range(list, {sent, end}, ReturnedBy::unused, [&](Queue& queue, Unacked& unacked) {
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
    const Unacked* const oldest = list.oldest();
    const bool is_first_part = !std::exchange(list.is_returning, true);
    const DeliveryIndex failed = oldest && is_first_part ? oldest->index : list.next_index();
    requeue_range(list, range, ReturnedBy::recovery, [&](Queue&, Unacked& unacked) {
        if (unacked.index != failed) unacked.entry.spare();
    });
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

std::optional<Milliseconds> Requeue::find_overdue(
    Queue& queue, std::optional<Milliseconds> queue_timeout) {
    std::optional<Milliseconds> next;
    for (Consumer* const consumer : queue.consumers.all()) {
        const Unacked* const oldest = consumer->unacked.oldest();
        if (!oldest || consumer->channel->session->traits.has_no_consumer_timeout) continue;
        if (!consumer->own_timeout && !queue_timeout) continue;
        const Milliseconds timeout =
            consumer->own_timeout ? *consumer->own_timeout : *queue_timeout;
        // A message has not begun while it waits behind others in its consumer's buffer.
        const Milliseconds since = core_.options.features.timeout_counts_from_delivery
                                       ? oldest->handed_out_at
                                       : std::max(oldest->handed_out_at, consumer->advanced_at);
        if (since + timeout > core_.elapsed()) {
            next = std::min(next.value_or(since + timeout), since + timeout);
        } else if (!std::exchange(consumer->unacked.is_overdue, true)) {
            overdue_channels_.emplace_back(key_of(*consumer->channel), timeout);
            core_.log.log(
                LogLevel::warning,
                "consumer '{}' of {} has held a message of queue '{}' in vhost '{}' for over {} ms "
                "without an ack, so its channel is closed",
                log_text(consumer->tag),
                consumer->channel->session->peer,
                log_text(queue.entry.name),
                log_text(queue.entry.vhost->name()),
                timeout.count());
        }
    }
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
