#include "broker/core/delivery/queue_limits.h"

#include "broker/core/delivery/attempts.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/hidden_messages.h"
#include "broker/core/queue/key_table.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/queue_attributes.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A queue delivers nothing for at most this time while claimed messages are read from the store.
constexpr Milliseconds kClaimReadTime{1000};
/// A claimed message is requeued if its consumer has not attached within this time. Its channel may
/// wait for a hung node, which is given up after 20 s.
constexpr Milliseconds kClaimTimeout{30'000};
/// A queue that waits for its dead letters to leave checks that this often.
constexpr Milliseconds kTransitCheckInterval{250};
/// It checks this often if it waits only for the journal.
constexpr Milliseconds kJournalCheckInterval{10};
/// At most this many dead letters of a queue wait for disk space, because their marks take memory.
constexpr std::size_t kAwaitingDiskMax = 50'000;

bool is_journal_behind(const CoreContext& core) {
    return core.commits.unsynced_bytes() > core.options.unsynced_bytes_max;
}

/// Publishers stop at half of this, so only the broker's own copies get there.
bool outruns_journal(const CoreContext& core, const Queue& queue) {
    return (queue.delayed || queue.entry.settings.dead_letter_exchange) &&
           core.commits.unsynced_bytes() > 2 * core.options.unsynced_bytes_max;
}

}  // namespace

bool awaits_claims(const Queue& queue, Milliseconds now) {
    const ShardPlace* const shard = queue.entry.shard;
    if (!shard) return false;
    return shard->attaching ||
           (queue.claimed && queue.claimed->awaits() && now < queue.claims_until);
}

namespace {

/// Returns true if the queue would exceed a length limit with this many more messages and bytes.
bool over_length(const Queue& queue, std::uint64_t messages = 0, std::uint64_t bytes = 0) {
    const QueueSettings& settings = queue.entry.settings;
    const QueueOrder& order = queue.order;
    return (settings.max_length && order.surely_ready() + messages > *settings.max_length) ||
           (settings.max_length_bytes &&
            order.surely_ready_body_bytes() + bytes > *settings.max_length_bytes);
}

/// After a start, the messages that wait for a retry count as ready until they have been read.
bool awaits_held(const Queue& queue) {
    return queue.held && queue.held->awaits() && !queue.is_damaged();
}

/// What can destroy a message waits for every node's claims, however long they take.
bool may_count_held(const CoreContext& core, const Queue& queue) {
    return awaits_claims(queue, core.now.monotonic) ||
           core.unreported_shards.contains(queue.entry.home);
}

/// Such a message was confirmed as a message of this queue, and has only waited elsewhere.
bool is_own_delayed_message(const Queue& queue, const Message& message) {
    return message.provenance() == Provenance::delayed &&
           ByteView(message.exchange()) == delay_exchange(queue.entry.name);
}

/// Returns when the queue expires. It is in use while an SQS message is in flight.
Milliseconds end_of_use(Queue& queue, Milliseconds expires, Milliseconds elapsed) {
    if (queue.last_used + expires <= elapsed)
        queue.last_used = std::max(queue.last_used, last_in_flight(queue, elapsed));
    return queue.last_used + expires;
}

/// Considers the first message of each priority.
std::optional<std::uint64_t> next_expiry(const Queue& queue) {
    std::optional<std::uint64_t> next;
    queue.order.head().for_each_first([&](const Message& message) {
        const auto end = expiry_of(message, queue);
        if (end && (!next || *end < *next)) next = end;
    });
    return next;
}

/// Returns true if further expired messages stay in the queue, where they take no second place on
/// disk. They leave it all the same if they stand between a client and its next message.
bool keeps_too_many(const Queue& queue, bool is_for_get = false) {
    constexpr std::uint64_t kWaitingBytesMax = std::uint64_t{64} << 20;
    if (!queue.pending_dead_letters) return false;
    const bool is_wanted = is_for_get || queue.consumers.waits();
    return queue.awaiting_disk() >= (is_wanted ? kAwaitingDiskMax : 1) ||
           (!is_for_get && queue.consumers.empty() &&
            queue.pending_dead_letters->bytes() >= kWaitingBytesMax);
}

/// Returns the other queues that may get the message's dead letter.
Route likely_targets(MessagePool& pool, const Queue& queue, const Message& message) {
    const QueueSettings& settings = queue.entry.settings;
    VirtualHost& vhost = *queue.entry.vhost;
    const Bytes name = settings.dead_letter_exchange.value_or("");
    Exchange* const exchange = name.empty() ? nullptr : vhost.find_exchange(name);
    MessageParts parts{"", message.routing_key(), message.properties(), 0};
    if (settings.dead_letter_routing_key)
        parts.routing_key = ShortView::cut(*settings.dead_letter_routing_key);
    Route route;
    if (exchange || name.empty())
        vhost.route(exchange, *MessageBuilder::build(pool, parts, {}), route);
    std::erase(route.queues, &queue);
    return route;
}

}  // namespace

bool must_delay_purge(const CoreContext& core, const Queue& queue) {
    return may_count_held(core, queue) || awaits_held(queue);
}

amqp::AmqpResult<void> check_purgeable(const Queue& queue) {
    if (!queue.held || !queue.held->awaits() || !queue.is_damaged()) return {};
    return amqp::AmqpError{
        amqp::ReplyCode::precondition_failed,
        fmt::format(
            "queue '{}' in vhost '{}' is damaged, and a purge would also remove messages that are "
            "not ready: {} first",
            queue.entry.name,
            queue.entry.vhost->name(),
            queue.has_damaged_page ? "restart its node"
                                   : "run 'leveret ctl discard_damaged_messages'")};
}

bool QueueLimits::awaits_transit(const Queue& queue) const {
    if (outruns_journal(core_, queue)) return true;
    // A consumer must not wait, or get an expired message, because another node is slow.
    if (!queue.consumers.empty() || !queue.entry.settings.dead_letter_exchange) return false;
    return (queue.persistent && is_journal_behind(core_)) ||
           (queue.in_transit > 0 && !dead_letters_.mover().has_room_in_transit(queue));
}

void QueueLimits::retry_soon(Queue& queue) {
    arm(queue, core_.now.monotonic + kTransitCheckInterval);
}

bool QueueLimits::wait_for_journal(Queue& queue) {
    if (!outruns_journal(core_, queue)) return false;
    arm(queue, core_.now.monotonic + kJournalCheckInterval);
    return true;
}

bool QueueLimits::is_blocked_by_dead_letters(Queue& queue) {
    if (queue.awaiting_disk() >= kAwaitingDiskMax) return true;
    if (!outruns_journal(core_, queue) || !queue.order.has_first()) return false;
    const Message& first = *queue.order.first().message;
    const auto end = expiry_of(first, queue);
    return end && *end < static_cast<std::uint64_t>(queue.fresh_since.count());
}

bool QueueLimits::owes_dead_letters(const Queue& queue) const {
    if (queue.in_transit > 0) return true;
    if (queue.entry.settings.dead_letter_exchange && awaits_held(queue)) return true;
    // A dead letter without any target must not keep an abandoned queue for ever.
    bool has_target = false;
    if (queue.pending_dead_letters) {
        queue.pending_dead_letters->for_each_page([&](storage::PageId) { has_target = true; });
        queue.pending_dead_letters->for_each([&](const QueuedMessage& entry) {
            has_target = has_target || !likely_targets(core_.pool, queue, *entry.message).empty();
        });
    }
    if (has_target) return true;
    if (!queue.entry.settings.dead_letter_exchange || !queue.needs_limit_checks ||
        queue.order.ready() == 0 || keeps_too_many(queue))
        return false;
    if (!queue.order.has_first()) return !queue.leaves_head_on_disk;
    const auto end = next_expiry(queue);
    return end && *end <= core_.wall_ms();
}

void QueueLimits::apply_settings(QueueEntry& entry, const QueueEntry* like) {
    const bool is_like = like && like->arguments == entry.arguments &&
                         like->policy == entry.policy && like->is_stream == entry.is_stream &&
                         like->role == entry.role;
    entry.settings = is_like ? like->settings
                             : make_queue_settings(entry.arguments, entry.policy, entry.is_stream);
    entry.settings.retention_ms =
        entry.persistent ? retention_period_ms(
                               core_.topology.global_parameters(), entry.vhost->name(), entry.name)
                         : std::nullopt;
    if (core_.observer) core_.observer->on_settings(entry);
    QueueSettings& settings = entry.settings;
    const Compatibility& compatibility = core_.options.compatibility;
    const bool is_quorum = settings.type == QueueType::quorum;
    if (is_quorum && !settings.delivery_limit && !settings.lifts_delivery_limit &&
        compatibility.default_delivery_limit >= 0)
        settings.delivery_limit = compatibility.default_delivery_limit;
    if (!entry.rules().counts_failures) {
        settings.delivery_limit.reset();
        settings.delayed_retry = DelayedRetry::disabled;
        settings.poison_returns_max = 0;
    }
    settings.counts_attempts = is_quorum || settings.delivery_limit ||
                               settings.lifts_delivery_limit ||
                               settings.delayed_retry != DelayedRetry::disabled;
    settings.default_consumer_timeout_ms =
        static_cast<std::uint64_t>(core_.options.consumer_timeout.count());
    entry.ids.open(core_.ids, entry.uid);
    entry.count_ids();
    if (!entry.here) return;
    Queue& queue = *entry.here;
    queue.leaves_head_on_disk = false;
    if (entry.rules().is_table) {
        if (!queue.table) queue.table = std::make_unique<KeyTable>(core_.key_bytes);
        queue.refuses_when_full = queue.needs_limit_checks = true;
        return core_.list_to_run(queue);
    }
    load_filter(queue);
    if (queue.duplicates) arm(queue, core_.now.monotonic);
    if (queue.stream) queue.stream->is_in_memory = !core_.commits.enabled();
    if (is_quorum && compatibility.quorum_queues_have_priorities)
        queue.order.use_quorum_priorities();
    queue.consumers.set_active_by_priority(
        is_quorum && compatibility.active_consumer_follows_priority);
    const bool limited = settings.max_length || settings.max_length_bytes;
    queue.refuses_when_full = settings.rejects_when_full();
    queue.needs_limit_checks =
        queue.needs_limit_checks || settings.message_ttl_ms || limited || ack_timeout(queue);
    touch(queue);
    core_.list_to_run(queue);
}

void QueueLimits::restore(Queue& queue) {
    queue.restore(core_.wall_ms());
    // The charts must not show these messages as having just arrived.
    if (const std::uint64_t ready = queue.order.ready()) queue.sampled.last = {ready, ready};
    if (!queue.record.deduplication().ids().empty()) arm_deduplication(queue);
    queue.held = ReservedMessages::find(
        queue.record, static_cast<std::uint64_t>(core_.now.wall.count()), core_.wall_ms());
    if (queue.held) arm(queue, core_.now.monotonic);
    const ColdRange& cold = queue.order.cold();
    if (queue.held || cold.bytes < cold.count * core_.options.listed_head_bytes_max)
        paging_.request_page_in(queue, queue.held != nullptr);
}

void QueueLimits::release_held(
    Queue& queue, std::unique_ptr<ReservedMessages>& held, std::uint64_t now_ms) {
    std::vector<QueuedMessage> due = held->take_due(now_ms);
    for (const QueuedMessage& entry : due) queue.uncount_unacked(*entry.message);
    if (!due.empty()) requeue_.requeue(queue, std::move(due), ReturnedBy::broker);
    if (const auto end = held->next_end())
        arm(queue, core_.now.monotonic + Milliseconds(static_cast<std::int64_t>(*end - now_ms)));
    else
        held.reset();
}

std::optional<Milliseconds> QueueLimits::ack_timeout(const Queue& queue) const {
    const std::uint64_t ms = queue.entry.settings.consumer_timeout_ms.value_or(
        static_cast<std::uint64_t>(core_.options.consumer_timeout.count()));
    if (ms == 0 || !queue.entry.rules().has_consumer_timeout) return std::nullopt;
    return Milliseconds(static_cast<std::int64_t>(ms));
}

void QueueLimits::touch(Queue& queue) {
    queue.last_used = core_.elapsed();
    if (!queue.entry.settings.expires_ms) return;
    arm(queue, core_.now.monotonic + Milliseconds(*queue.entry.settings.expires_ms));
}

void QueueLimits::arm(Queue& queue, Milliseconds when) {
    // An earlier timer is kept. When it fires, it arms the next one.
    if (queue.timer_at && *queue.timer_at <= when) return;
    if (queue.timer_at) timers_.erase({*queue.timer_at, queue.uid});
    queue.timer_at = when;
    timers_.emplace(when, queue.uid);
}

void QueueLimits::set_refuses_clients(bool refuses) {
    if (std::exchange(refuses_clients_, refuses) && !refuses)
        core_.topology.for_each_queue([this](Queue& queue) { touch(queue); });
}

void QueueLimits::drop_expired(
    Queue& queue, std::uint64_t now_ms, std::uint64_t grace_ms, bool is_for_get) {
    queue.leaves_head_on_disk = queue.leaves_head_on_disk && !queue.order.has_first();
    if (awaits_claims(queue, core_.now.monotonic)) return;
    const auto expired = [&](const QueuedMessage& entry) {
        const auto end = expiry_of(*entry.message, queue);
        return end && *end + (entry.delivered ? 0 : grace_ms) <= now_ms;
    };
    while (!core_.work.is_over() && !keeps_too_many(queue, is_for_get) &&
           (is_for_get || !awaits_transit(queue))) {
        auto entry = queue.order.take_first(expired);
        if (!entry) break;
        dead_letters_.discard(queue, std::move(*entry), DeathReason::expired);
    }
}

bool QueueLimits::end_turn(Queue& queue) {
    if (awaits_claims(queue, core_.now.monotonic)) {
        // The end of the attach phase runs the queue again.
        if (!queue.entry.shard->attaching) arm(queue, queue.claims_until);
        return true;
    }
    drop_expired(queue, core_.wall_ms());
    if (!queue.refuses_when_full && over_length(queue) && !must_delay_purge(core_, queue)) {
        while (over_length(queue) && !core_.work.is_over() && queue.order.has_first() &&
               !wait_for_journal(queue) && queue.awaiting_disk() == 0) {
            dead_letters_.discard(queue, queue.order.take_next(), DeathReason::maxlen);
        }
        // The messages that have moved to the front may have expired.
        drop_expired(queue, core_.wall_ms());
    }
    if (core_.work.is_over()) return false;
    if (const auto end = queue.held ? queue.held->next_end() : std::nullopt) {
        const auto wait = static_cast<std::int64_t>(*end - core_.wall_ms());
        arm(queue, core_.now.monotonic + Milliseconds(wait));
    }
    if (const auto end = queue.duplicates ? next_id_expiry(core_, queue) : std::nullopt)
        arm(queue, *end);
    if (const auto next = next_expiry(queue); next && !keeps_too_many(queue)) {
        const Milliseconds wait(static_cast<std::int64_t>(*next - core_.wall_ms()));
        const Milliseconds check =
            is_journal_behind(core_) ? kJournalCheckInterval : kTransitCheckInterval;
        arm(queue, core_.now.monotonic + (awaits_transit(queue) ? std::max(check, wait) : wait));
    }
    if (queue.leaves_head_on_disk && !over_length(queue)) return true;
    if (!queue.order.has_first())
        paging_.read_ahead(queue);
    else  // The first message of a lower priority may expire before a consumer needs it.
        paging_.read_fronts(queue);
    return true;
}

void QueueLimits::watch_waiting(Queue& queue) {
    paging_.load_waiting(queue);
    if (const auto next = queue.pending_dead_letters->next_try()) arm_elapsed(queue, *next);
}

bool QueueLimits::overflows_later(const Queue& queue, const Message& message) const {
    MessageTally later = returning_messages(queue);
    if (queue.refuses_when_full || later.count == 0) return false;
    later.add(message);
    return over_length(queue, later.count, later.body_bytes);
}

bool QueueLimits::has_room_for(const Queue& queue, const Message& message) const {
    // A new leader counts unacknowledged messages as ready until their consumers have claimed them.
    // That must not drop a message of which no publisher learns anything.
    if (!over_length(queue, 1, message.body().size())) return true;
    if (queue.refuses_when_full && (awaits_held(queue) || is_own_delayed_message(queue, message)))
        return true;
    return may_count_held(core_, queue) && queue.entry.rules().takes_resent_publishes;
}

void QueueLimits::arm_ack_timeout(Queue& queue) {
    if (const auto timeout = ack_timeout(queue)) arm(queue, core_.now.monotonic + *timeout);
    if (queue.shortest_own_timeout) arm(queue, core_.now.monotonic + *queue.shortest_own_timeout);
}

void QueueLimits::arm_deduplication(Queue& queue) {
    arm(queue, core_.now.monotonic + Milliseconds(DeduplicationId::kWindowMs));
}

/// While sends come, each new ID removes the expired ones from the record.
void QueueLimits::expire_deduplication(Queue& queue) {
    if (queue.duplicates) {
        expire_ids(core_, queue);
        if (const auto end = next_id_expiry(core_, queue)) arm(queue, *end);
    }
    const auto ids = queue.record.deduplication().ids();
    if (ids.empty()) return;
    if (!ids.back().has_expired(static_cast<std::uint64_t>(core_.now.wall.count())))
        return arm_deduplication(queue);
    core_.commits.forget_deduplication_ids(queue, ids.back().sequence_number, core_.now.monotonic);
}

void QueueLimits::disarm(Queue& queue) {
    if (queue.timer_at) timers_.erase({*queue.timer_at, queue.uid});
}

void QueueLimits::make_timers_due() {
    for (const auto& [when, uid] : std::exchange(timers_, {})) {
        Queue* const queue = core_.topology.find_queue(uid);
        if (!queue) continue;
        queue->timer_at.reset();
        arm(*queue, core_.now.monotonic);
    }
}

std::vector<storage::QueueUid> QueueLimits::run_timers() {
    std::vector<storage::QueueUid> unused;
    while (!timers_.empty() && timers_.begin()->first <= core_.now.monotonic) {
        Queue* const queue = core_.topology.find_queue(timers_.begin()->second);
        timers_.erase(timers_.begin());
        if (!queue) continue;
        queue->timer_at.reset();
        if (queue->awaits_auto_delete) {
            if (!owes_dead_letters(*queue)) unused.push_back(queue->uid);
            retry_soon(*queue);
        }
        const auto& expires = queue->entry.settings.expires_ms;
        if (expires && holds_leases(*queue)) queue->last_used = core_.elapsed();
        if (expires && queue->consumers.empty()) {
            const Milliseconds end = end_of_use(*queue, Milliseconds(*expires), core_.elapsed());
            const bool is_due = end <= core_.elapsed();
            // The consumer of claimed messages may not have attached yet.
            if (is_due && !refuses_clients_ && !queue->claimed && !owes_dead_letters(*queue)) {
                if (core_.observer) core_.observer->on_unused(queue->entry, "expired");
                unused.push_back(queue->uid);
                continue;
            }
            arm_elapsed(*queue, is_due ? core_.elapsed() + kTransitCheckInterval : end);
        }
        if (queue->pending_dead_letters) dead_letters_.try_again(*queue);
        expire_deduplication(*queue);
        if (core_.commits.durable(Ticket(queue->stored_attempt.ticket)))
            withdraw_stored_attempt(core_, *queue);
        else
            retry_soon(*queue);
        if (queue->tail) {
            if (queue->tail->end() <= core_.now.monotonic)
                queue->tail.reset();
            else
                arm(*queue, queue->tail->end());
        }
        if (queue->held) release_held(*queue, queue->held, core_.wall_ms());
        if (queue->claimed) release_held(*queue, queue->claimed, core_.monotonic_ms());
        if (const auto timeout = ack_timeout(*queue); timeout || queue->shortest_own_timeout) {
            if (const auto next = requeue_.find_overdue(*queue, timeout))
                arm_elapsed(*queue, *next);
        }
        core_.list_to_run(*queue);
    }
    return unused;
}

bool QueueLimits::reserve(Queue& queue, const std::vector<ClaimedMessage>& messages) {
    if (messages.empty() || queue.stream) return true;
    if (!queue.claimed) {
        queue.claimed = std::make_unique<ReservedMessages>();
        queue.claims_until = core_.now.monotonic + kClaimReadTime;
        arm(queue, core_.now.monotonic + kClaimTimeout);
    }
    const std::uint64_t until_ms =
        core_.monotonic_ms() + static_cast<std::uint64_t>(kClaimTimeout.count());
    for (const ClaimedMessage& one : messages) {
        const bool is_known =
            queue.claimed->knows(one.seq) || (queue.held && queue.held->knows(one.seq));
        const bool is_stored = queue.record.lives(one.seq) && !queue.is_settled(one.seq);
        // After a failover, the number of a message that was not stored may belong to another one.
        if (is_known || (!is_stored && queue.entry.replicated)) continue;
        if (is_stored && queue.is_cold(one.seq)) {
            queue.claimed->await(one.seq, until_ms);
        } else if (auto entry = queue.order.take_at(one.seq)) {
            queue.count_unacked(*entry->message);
            queue.claimed->hold(std::move(*entry), until_ms);
        }
    }
    if (!queue.claimed->awaits()) return true;
    paging_.request_page_in(queue, true);
    return false;
}

}  // namespace lvt::broker
