#include "broker/core/delivery/dispatcher.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/delivery/attempts.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/delivery/table_runs.h"
#include "broker/core/message/delay.h"
#include "broker/core/message/message_copy.h"

namespace lvt::broker {

namespace {

/// A turn delivers at most this many messages, which takes a few milliseconds.
constexpr std::uint64_t kDeliveriesPerTurnMax = 8192;
/// Runs can nest, because a running queue may ask another one for space. This bounds their depth.
constexpr int kRunsMax = 16;
/// Every delayed message is due by this time, in milliseconds.
constexpr std::uint64_t kEndOfTime = std::uint64_t{1} << 62;

/// A new leader's first delivery would exclude the single active consumer of a node that has yet
/// to report. That consumer is known by its earlier deliveries.
bool awaits_active_consumer(const CoreContext& core, const Queue& queue) {
    if (!queue.entry.settings.single_active_consumer || queue.consumers.empty()) return false;
    return queue.consumers.all().front()->unacked.next_index() == 0 &&
           core.unreported_shards.contains(queue.entry.home);
}

}  // namespace

void Dispatcher::begin_turn() {
    core_.work.begin_turn();
    deliveries_end_ = deliveries_ + kDeliveriesPerTurnMax;
}

void Dispatcher::run_all() {
    while (!core_.to_run.empty() && turn_has_room()) {
        Queue* const queue = core_.topology.find_queue(core_.to_run.pop_front());
        if (!queue) continue;
        const bool was_behind = queue->behind;
        if (queue->listed_to_run) run(*queue);
        // The client for which an attempt was stored has left, or may not have the message any
        // more. Only the end of the turn can tell, because a waiting basic.get runs its queue too.
        const auto& attempt = queue->stored_attempt;
        if (attempt.seq != 0 && core_.commits.durable(Ticket(attempt.ticket))) [[unlikely]]
            withdraw_stored_attempt(core_, *queue);
        if (was_behind && !queue->behind) listener_.on_readable(*queue);
    }
}

void Dispatcher::run(Queue& queue) {
    if (!std::exchange(queue.listed_to_run, false))
        queue.fresh_since = core_.turn_began.value_or(core_.clock.at(core_.now));
    if (!queue.needs_limit_checks) return deliver(queue);
    if (queue.stream) return listener_.on_stream_due(queue);
    if (core_.clock.is_held()) return;
    if (queue.table) return run_table(core_, paging_, queue, !is_held_back(queue));
    ++runs_;
    if (queue.delayed) {
        run_delayed(queue);
    } else {
        queue_limits_.begin_turn(queue);
        if (!core_.work.is_over()) deliver(queue);
        const bool done = !core_.work.is_over() && queue_limits_.end_turn(queue);
        if (done && queue.order.ready() == 0 && queue.unacked == 0) listener_.on_empty(queue);
    }
    --runs_;
    if (queue.pending_dead_letters) queue_limits_.watch_waiting(queue);
    note_behind(queue, core_.work.is_over());
}

void Dispatcher::note_behind(Queue& queue, bool behind) {
    if (behind) core_.list_to_run(queue);
    if (std::exchange(queue.behind, behind) == behind) return;
    behind_ += behind ? 1 : -1;
    caught_up_ |= !behind;
}

void Dispatcher::drop_expired_for_get(Queue& queue) {
    const std::uint64_t ready = queue.order.ready();
    queue_limits_.drop_expired(
        queue, static_cast<std::uint64_t>(queue.fresh_since.count()), 1, true);
    if (queue.order.ready() == ready) return;
    core_.list_to_run(queue);
    if (core_.work.is_over()) note_behind(queue, true);
}

[[gnu::noinline]] bool Dispatcher::withholds_first(Queue& queue) {
    // A message that has returned to its place takes no more memory if it is retried again.
    return (has_too_many_retries(queue) && !queue.order.has_returned_first()) ||
           queue_limits_.is_blocked_by_dead_letters(queue);
}

bool Dispatcher::withholds_from_get(Queue& queue) {
    constexpr std::uint64_t kHarmlessBytes = std::uint64_t{1} << 20;
    const bool feeds_alarm = core_.alarm.memory && queue.unacked_body_bytes > kHarmlessBytes;
    return feeds_alarm ? withholds_first(queue) : queue_limits_.is_blocked_by_dead_letters(queue);
}

bool Dispatcher::may_deliver(const Queue& queue) const {
    return !core_.commits.keeps(queue) || queue.record.delivering();
}

[[gnu::noinline]] bool Dispatcher::drop_crashed(Queue& queue) {
    if (!queue.order.has_first() || !has_crashed_too_often(queue, queue.order.first()))
        return false;
    const storage::Seq seq = queue.order.first().seq;
    dead_letters_.discard(queue, queue.order.take_next(), DeathReason::delivery_limit);
    return !queue.order.has_first() || queue.order.first().seq != seq;
}

[[gnu::noinline]] bool Dispatcher::awaits_attempt(Queue& queue, const UnackedList* held) {
    if (held && held->count() == 0) {
        if (awaits_stored_attempt(core_, queue)) {
            // The timer withdraws the attempt if the client has left by then.
            queue_limits_.retry_soon(queue);
            return true;
        }
        if (queue.stored_attempt.seq == queue.order.first().seq) queue.stored_attempt = {};
    }
    withdraw_stored_attempt(core_, queue);
    return false;
}

void Dispatcher::open(Queue& queue) {
    if (may_deliver(queue) || std::exchange(queue.opening, true)) return;
    core_.commits.add_delivering(queue, core_.now.monotonic);
    core_.commits.request();
    core_.wait({core_.commits.ticket(), {}, Waiter::QueueOpened{queue.uid}});
}

[[gnu::flatten]] void Dispatcher::deliver(Queue& queue) {
    if (queue.paused || !may_deliver(queue) || is_held_back(queue)) return;
    if (awaits_active_consumer(core_, queue)) [[unlikely]]
        return;
    const bool has_limit = queue.entry.settings.delivery_limit.has_value();
    while (queue.order.has_first()) {
        const bool is_retry = has_limit && queue.order.first().delivered;
        if (is_retry && drop_crashed(queue)) [[unlikely]]
            continue;
        if (!queue.is_first_committed()) [[unlikely]] {
            if (queue.consumers.has_taker()) core_.commits.request();
            break;
        }
        if ((queue.needs_limit_checks || queue.held) && withholds_first(queue)) [[unlikely]]
            break;
        Consumer* const consumer = consumers_.next(queue);
        if (!consumer) break;
        if (is_retry) [[unlikely]] {
            // The SQS endpoint stores the count with a lease, when a client has the message.
            const bool counts =
                !consumer->no_ack && !consumer->channel->session->traits.times_own_messages;
            if (awaits_attempt(queue, counts ? &consumer->unacked : nullptr)) {
                queue.consumers.put_back(*consumer);
                break;
            }
        }
        deliver(queue, *consumer);
        if (deliveries_ >= deliveries_end_) [[unlikely]] {
            core_.list_to_run(queue);
            break;
        }
        // The next message may have expired behind the one that was just delivered.
        if (!queue.needs_limit_checks) continue;
        queue_limits_.begin_turn(queue);
        if (core_.work.is_over()) break;
    }
    for (Consumer* const consumer : queue.consumers.take_filled())
        consumers_.watch_slow_start(*consumer);
    if (queue.needs_limit_checks && queue.unacked > 0) queue_limits_.arm_ack_timeout(queue);
    if (!queue.order.all_in_memory() && !queue.consumers.empty()) paging_.read_ahead(queue);
}

[[gnu::always_inline]] inline void Dispatcher::deliver(Queue& queue, Consumer& consumer) {
    QueuedMessage entry = queue.order.take_next();
    ChannelState& channel = *consumer.channel;
    SessionState& session = *channel.session;
    consumer.served_at = ++deliveries_;
    const bool was_delivered = entry.delivered;
    count_consumed(queue, channel, consumer.no_ack, was_delivered);
    const MessagePtr traced = core_.any_traced ? entry.message : MessagePtr();
    count_job(core_, session, *entry.message);
    const std::uint64_t ordinal = channel.next_ordinal++;
    DeliveryIndex index = 0;
    MessagePtr shown;
    if (shows_attempts(queue, entry)) [[unlikely]]
        shown = with_attempts(core_.pool, entry);
    else if (entry.message->hides_bcc()) [[unlikely]]
        shown = as_seen(core_.pool, entry.message);
    if (consumer.no_ack) {
        if (queue.persistent && entry.message->persistent()) {
            channel.last_ticket = core_.commits.ticket();
            if (queue.duplicates) [[unlikely]]
                free_id(core_, channel, queue.entry, *entry.message);
            core_.settle(queue, entry.seq, *entry.message);
        } else if (queue.duplicates) [[unlikely]] {
            core_.settle(queue, entry.seq, *entry.message);
        }
        if (!shown) shown = std::move(entry.message);
    } else {
        if (!shown) shown = entry.message;
        queue.count_unacked(*entry.message);
        entry.delivered = true;
        ++entry.delivery_count;
        if (queue.duplicates) [[unlikely]]
            hold_id(channel, consumer.slot, consumer.unacked.next_index(), queue.entry, *shown);
        index = consumer.unacked.push(
            {std::move(entry), queue.uid, 0, ordinal, core_.elapsed(), was_delivered});
    }
    // The session returns the credit of the copy that it gets, which may lack hidden headers.
    ConsumerRound::charge(consumer, *shown);
    core_.effects(session.lane)
        .emplace_back(
            Deliver{
                session.id,
                channel.id,
                was_delivered,
                consumer.no_ack,
                consumer.slot,
                index,
                std::move(shown)});
    // The trace comes last, because its check for space may run this queue again.
    if (traced) [[unlikely]]
        listener_.on_delivered(channel, queue, *traced, was_delivered);
}

/// Runs the queue of an x-delayed-message exchange. It takes the messages out, holds them, and
/// routes them when they are due.
[[gnu::noinline]] void Dispatcher::run_delayed(Queue& queue) {
    if (is_held_back(queue)) return;
    DelayedMessages& delayed = *queue.delayed;
    TurnWork& work = core_.work;
    // A queue of this node alone passes all its messages to the exchange's replicated queue.
    const bool passes_on = !queue.entry.replicated && delayed.exchange().replicates_delays();
    const std::uint64_t now = passes_on ? kEndOfTime : core_.wall_ms();
    if (delayed.stalled && !release_due(queue, now)) return;
    while (!work.is_over() && queue.order.has_first() && queue.is_first_committed()) {
        delayed.add(*queue.order.take());
        work.add_delayed();
    }
    if (queue.order.wants_page_in()) paging_.request_page_in(queue);
    if (!release_due(queue, now)) return;
    paging_.load_page(queue, delayed.wanted_page(now));
    if (const auto at = delayed.next_check(now))
        queue_limits_.arm(
            queue, core_.now.monotonic + Milliseconds(static_cast<std::int64_t>(*at - now)));
}

bool Dispatcher::release_due(Queue& queue, std::uint64_t now) {
    DelayedMessages& delayed = *queue.delayed;
    while (!core_.work.is_over()) {
        if (queue.in_transit_bytes >= DelayedMessages::kTransitBytesMax ||
            queue_limits_.wait_for_journal(queue)) {
            delayed.stalled = true;
            return false;
        }
        const auto entry = delayed.take_due(now);
        if (!entry) {
            delayed.stalled = false;
            return true;
        }
        if (now == kEndOfTime ? dead_letters_.pass_on_delayed(queue, *entry)
                              : dead_letters_.release_delayed(queue, *entry))
            continue;
        delayed.add(*entry);
        delayed.stalled = true;
        queue_limits_.retry_soon(queue);
        return false;
    }
    return false;
}

bool Dispatcher::refuses(Queue& queue, const Message& message) {
    if (queue.listed_to_run && runs_ < kRunsMax) run(queue);
    if (queue.table) return table_refuses(core_, queue, message);
    if (queue_limits_.overflows_later(queue, message)) return true;
    // A queue that is still scheduled may be about to drop some of its messages.
    // Its benefit of the doubt must not make a drop-head queue drop one for the caller's.
    if ((queue.listed_to_run && queue.refuses_when_full) ||
        queue_limits_.has_room_for(queue, message))
        return false;
    return !may_deliver(queue) || queue.paused || queue.order.ready() > 0 ||
           !queue.consumers.has_taker();
}

std::uint64_t Dispatcher::purge(Queue& queue) {
    CommitBuilder& commits = core_.commits;
    if (commits.keeps(queue)) {
        const Milliseconds deadline = core_.now.monotonic + core_.options.state_interval;
        queue.order.for_each_resident([&](const QueuedMessage& entry) {
            commits.settle(queue, entry.seq, *entry.message, deadline);
        });
        queue.order.for_each_page([&](const QueuePage& page) {
            commits.settle_page(queue, page, paging_.stored_runs(page.id), deadline);
        });
        commits.settle_cold(queue, deadline);
    }
    paging_.drop_pages(queue);
    queue.loading.reset();
    queue.has_damaged_page = false;
    const std::uint64_t prepared =
        purge_prepared(core_, consumers_, queue) + dead_letters_.purge(queue);
    // The queue's next run resumes the channels that waited for a dropped page.
    if (!queue.waiting_gets.empty()) note_behind(queue, true);
    if (queue.duplicates) forget_ids(core_, queue);
    return prepared + queue.order.purge() + (queue.table ? clear_table(core_, queue) : 0);
}

void Dispatcher::forget(Queue& queue) {
    paging_.drop_pages(queue);
    paging_.drop_waiting_pages(queue);
    core_.commits.forget(queue);
    queue_limits_.disarm(queue);
    note_behind(queue, false);
}

}  // namespace lvt::broker
