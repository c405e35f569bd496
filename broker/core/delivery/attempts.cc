#include "broker/core/delivery/attempts.h"

#include "protocol/base/log_text.h"

namespace lvt::broker {

namespace {

bool needs_stored_attempt(const CoreContext& core, const Queue& queue, const QueuedMessage& entry) {
    return queue.entry.settings.delivery_limit && core.commits.keeps(queue) &&
           entry.message->persistent();
}

/// Returns true if the message's count comes from an attempt whose end the disk does not know.
bool includes_open_attempt(const Queue& queue, const QueuedMessage& entry) {
    const QueueRecord::Counts* const stored = queue.record.find_counts(entry.seq);
    return stored && (stored->return_count & QueuedMessage::kOpenAttempt) != 0 &&
           stored->delivery_count == entry.delivery_count;
}

}  // namespace

bool awaits_stored_attempt(CoreContext& core, Queue& queue) {
    const QueuedMessage& first = queue.order.first();
    if (!first.delivered || !needs_stored_attempt(core, queue, first)) return false;
    if (queue.stored_attempt.seq != first.seq) {
        withdraw_stored_attempt(core, queue);
        QueuedMessage attempted = first;
        ++attempted.delivery_count;
        core.commits.add_open_attempt(queue, attempted);
        queue.stored_attempt = {first.seq, core.commits.ticket().value()};
        core.wait({core.commits.ticket(), {}, Waiter::QueueOpened{queue.uid}});
    }
    return !core.commits.durable(Ticket(queue.stored_attempt.ticket));
}

void withdraw_stored_attempt(CoreContext& core, Queue& queue) {
    const storage::Seq seq = std::exchange(queue.stored_attempt, {}).seq;
    const QueuedMessage* const entry = seq != 0 ? queue.order.find_from(seq) : nullptr;
    if (entry && entry->seq == seq) core.commits.add_counts(queue, *entry, core.now.monotonic);
}

void store_attempt(CoreContext& core, ChannelState& channel, const Unacked& oldest) {
    Queue* const queue = core.topology.find_queue(oldest.queue);
    // The SQS endpoint stores the count with a lease, when a client has received the message.
    if (!queue || !needs_stored_attempt(core, *queue, oldest.entry) ||
        channel.session->traits.times_own_messages)
        return;
    core.commits.add_open_attempt(*queue, oldest.entry);
    channel.attempt_ticket = core.commits.ticket();
}

bool has_crashed_too_often(const Queue& queue, const QueuedMessage& entry) {
    const auto& limit = queue.entry.settings.delivery_limit;
    return limit && entry.delivery_count > *limit && includes_open_attempt(queue, entry);
}

void count_claimed_delivery(const Queue& queue, QueuedMessage& entry) {
    entry.delivered = true;
    if (!includes_open_attempt(queue, entry)) ++entry.delivery_count;
}

void report_dropped_by_limit(CoreContext& core, Queue& queue) {
    constexpr Milliseconds kWarningInterval{60'000};
    ++core.stats.dropped_by_limit;
    ++queue.stats.dropped_by_limit;
    queue.dropped_by_limit_at = core.now.wall;
    if (core.now.monotonic < queue.next_drop_warning) return;
    queue.next_drop_warning = core.now.monotonic + kWarningInterval;
    core.log.log(
        LogLevel::warning,
        "queue '{}' in vhost '{}' has dropped a message at its delivery limit, {} in all. Give the "
        "queue a dead-letter exchange with a bound queue to keep such messages",
        log_text(queue.entry.name),
        log_text(queue.entry.vhost->name()),
        queue.stats.dropped_by_limit);
}

}  // namespace lvt::broker
