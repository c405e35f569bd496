#include "broker/core/delivery/dead_letters.h"

#include "broker/core/context/message_counts.h"
#include "broker/core/delivery/attempts.h"
#include "broker/core/delivery/dead_letter_marks.h"
#include "broker/core/message/death_headers.h"
#include "broker/core/message/delay.h"
#include "broker/core/message/message_copy.h"
#include "protocol/amqp/properties.h"

#include <algorithm>

namespace lvt::broker {

using amqp::Properties;
using amqp::Table;

namespace {

const char* name_of(DeathReason reason) {
    switch (reason) {
        case DeathReason::rejected:
            return "rejected";
        case DeathReason::expired:
            return "expired";
        case DeathReason::maxlen:
            return "maxlen";
        case DeathReason::delivery_limit:
            return "delivery_limit";
    }
    return "";
}

/// A copy and the settle of its original commit atomically only within one log. So the queues of
/// another log are treated as remote.
void split_off_other_logs(Route& route, const QueueEntry& from) {
    std::erase_if(route.queues, [&](Queue* target) {
        QueueEntry& to = target->entry;
        const bool is_apart =
            (to.replicated || (from.replicated && !target->delayed)) && to.home != from.home;
        if (is_apart) route.elsewhere.push_back(&to);
        return is_apart;
    });
}

RemoteMoves remote_copies(const Route& route, const MessagePtr& message) {
    RemoteMoves moves;
    for (const QueueEntry* const target : route.elsewhere) {
        RemoteMove& move = moves[target->destination()];
        move.copy = message;
        move.queues.push_back(target->uid);
    }
    return moves;
}

/// Returns false if the message would exceed the limit of the empty queue, so that it must not hold
/// up smaller ones. Operators set a limit of 0 to stop all messages.
bool may_ever_fit(const QueueEntry& target, const Message& message) {
    const std::uint64_t limit = target.settings.max_length_bytes.value_or(0);
    return limit == 0 || message.body().size() <= limit;
}

}  // namespace

void DeadLetters::discard(Queue& queue, QueuedMessage entry, DeathReason reason) {
    count_death(core_.stats, queue, reason);
    if (core_.observer) core_.observer->on_discarded(queue.entry, *entry.message, reason);
    // The settle may wait for the copy, and the ID must not suppress the next message meanwhile.
    if (queue.duplicates) CommitBuilder::release_ids(queue, {entry.seq, 1});
    core_.work.add_discard();
    const QueueSettings& settings = queue.entry.settings;
    if (!settings.dead_letter_exchange) return finish(queue, {std::move(entry), reason}, true);
    Copy copy = dead_letter(queue, *entry.message, reason);
    PendingDeadLetter death{std::move(entry), reason, settings.keeps_deaths()};
    if (has_space(copy) && queue.awaiting_disk() == 0)
        return send_or_hold(queue, std::move(death), std::move(copy));
    death.rejected_by = PendingDeadLetters::kDisk;
    hold(queue, std::move(death));
}

std::uint64_t DeadLetters::purge(Queue& queue) {
    if (queue.awaiting_disk() == 0) return 0;
    return pending_dead_letters_of(core_, queue).purge(PendingDeadLetters::kDisk, core_.elapsed());
}

void DeadLetters::leave_out_targets(
    const Queue& queue, PendingDeadLetter& death, Copy& copy, bool& misses) {
    const auto must_skip = [&](const QueueEntry& target, Queue* here) {
        if (std::ranges::contains(death.arrived, target.uid)) return true;
        // A queue makes space for its own dead letter by dropping the original.
        if (here == &queue) return false;
        const bool is_behind_others = target.uid != death.awaited && queue.pending_dead_letters &&
                                      queue.pending_dead_letters->awaits(target.uid);
        if (!is_behind_others && !core_.is_closed(target) &&
            !(here && enqueuer_.lacks_room(*here, *copy.message)))
            return false;
        misses = true;
        if (may_ever_fit(target, *copy.message) &&
            (death.rejected_by == storage::QueueUid() || target.uid == death.awaited))
            death.rejected_by = target.uid;
        return true;
    };
    std::erase_if(copy.route.queues, [&](Queue* one) { return must_skip(one->entry, one); });
    std::erase_if(copy.route.elsewhere, [&](QueueEntry* one) { return must_skip(*one, nullptr); });
}

/// Within one log, the copy and the settle of the original share one commit.
void DeadLetters::send_or_hold(Queue& queue, PendingDeadLetter death, Copy copy) {
    const Route& route = copy.route;
    bool misses = death.needs_target && route.empty() && death.arrived.empty();
    leave_out_targets(queue, death, copy, misses);
    if (misses && route.empty()) return hold(queue, std::move(death));
    const bool is_dropped = route.empty() && death.arrived.empty();
    if (copy.message) {
        if (core_.observer) core_.observer->on_forwarded(queue.entry, *copy.message, route);
        const Enqueued enqueued = put(route, copy.message, &queue);
        misses = misses || !enqueued.rejected_by.empty();
        if (!enqueued.rejected_by.empty()) death.rejected_by = enqueued.rejected_by.front()->uid;
        for (const Queue* const target : route.queues)
            if ((misses || !route.elsewhere.empty()) && enqueued.is_in(target))
                death.arrived.push_back(target->uid);
    }
    if (route.elsewhere.empty())
        return misses ? hold(queue, std::move(death)) : finish(queue, death, is_dropped);
    if (death.needs_target && !death.is_retry) mark_dead_letter(core_, queue, death);
    RemoteMoves moves = remote_copies(route, copy.message);
    RemoteMove::Original original{queue.uid, death.entry.seq, death.entry.message, moves.size()};
    original.misses = misses;
    original.death = std::make_unique<PendingDeadLetter>(std::move(death));
    send_elsewhere(std::move(moves), std::move(original));
}

void DeadLetters::finish(Queue& queue, const PendingDeadLetter& death, bool is_dropped) {
    if (is_dropped && death.reason == DeathReason::delivery_limit)
        report_dropped_by_limit(core_, queue);
    if (queue.entry.settings.keeps_deaths()) ++core_.stats.deaths_arrived;
    core_.settle(queue, death.entry.seq, *death.entry.message);
}

void DeadLetters::send_elsewhere(RemoteMoves moves, RemoteMove::Original original) {
    const auto shared = std::make_shared<RemoteMove::Original>(std::move(original));
    for (auto& [node, move] : moves) move.original = shared;
    mover_.move(std::move(moves));
}

void DeadLetters::hold(Queue& queue, PendingDeadLetter death) {
    if (!death.is_retry) mark_dead_letter(core_, queue, death);
    if (Queue* const target = core_.topology.find_queue(death.rejected_by))
        full_targets_.try_emplace({queue.uid, target->uid}, describe(*target));
    pending_dead_letters_of(core_, queue).hold(std::move(death), core_.elapsed());
}

DeadLetters::FullTarget DeadLetters::describe(Queue& target) const {
    return {
        target.order.ready(),
        core_.topology.epoch(),
        !target.paused && target.consumers.has_taker(),
        core_.own_queues.is_full()};
}

void DeadLetters::check_full_targets() {
    std::erase_if(full_targets_, [this](const auto& one) {
        const auto [source_uid, target_uid] = one.first;
        Queue* const source = core_.topology.find_queue(source_uid);
        if (!source || !source->pending_dead_letters) return true;
        if (Queue* const target = core_.topology.find_queue(target_uid)) {
            if (describe(*target) == one.second) return false;
        }
        source->pending_dead_letters->wake(target_uid, core_.elapsed());
        core_.list_to_run(*source);
        return true;
    });
}

void DeadLetters::give_up(Queue& queue, PendingDeadLetter death) {
    unmark_dead_letter(core_, queue, death);
    requeue(queue, std::move(death.entry));
}

void DeadLetters::requeue(Queue& queue, QueuedMessage entry) {
    std::vector<QueuedMessage> back;
    back.push_back(std::move(entry));
    queue.order.requeue(std::move(back));
    core_.list_to_run(queue);
}

void DeadLetters::try_again(Queue& queue) {
    while (!core_.work.is_over()) {
        std::optional<PendingDeadLetter> death =
            queue.pending_dead_letters->take_due(core_.elapsed());
        if (!death) return;
        core_.work.add_discard();
        if (death->is_purged) {
            core_.settle(queue, death->entry.seq, *death->entry.message);
            continue;
        }
        if (death->awaited == PendingDeadLetters::kDisk)
            death->needs_target = queue.entry.settings.keeps_deaths();
        // If a policy has removed the dead-letter exchange, the message returns to its queue.
        if (!queue.delayed && !queue.entry.settings.dead_letter_exchange) {
            give_up(queue, std::move(*death));
            continue;
        }
        const Message& message = *death->entry.message;
        Copy copy = queue.delayed ? due_message(queue, message)
                                  : dead_letter(queue, message, death->reason);
        const bool lacks_space = !has_space(copy);
        if (lacks_space || core_.is_any_closed(copy.route) ||
            core_.commits.unsynced_bytes() > 2 * core_.options.unsynced_bytes_max) {
            const bool is_in_line = death->awaited != storage::QueueUid() || !lacks_space;
            death->rejected_by = is_in_line ? death->awaited : PendingDeadLetters::kDisk;
            // No event announces the end of these conditions.
            death->pause = std::min(death->pause, PendingDeadLetters::kRemotePauseMax / 2);
            hold(queue, std::move(*death));
        } else {
            send_or_hold(queue, std::move(*death), std::move(copy));
        }
    }
}

DeadLetters::Copy DeadLetters::dead_letter(
    const Queue& queue, const Message& message, DeathReason reason) {
    VirtualHost& vhost = *queue.entry.vhost;
    const Bytes exchange_name = queue.entry.settings.dead_letter_exchange.value_or("");
    Exchange* const exchange = exchange_name.empty() ? nullptr : vhost.find_exchange(exchange_name);
    if (!exchange && !exchange_name.empty()) return {};
    const auto& key = queue.entry.settings.dead_letter_routing_key;
    const DeathHeaders deaths(
        message, queue.entry.name, name_of(reason), core_.now.wall, core_.options.compatibility);
    const Table headers = deaths.build(key.has_value());
    amqp::PropertiesBuilder properties{Properties(message.properties())};
    properties.set_headers(headers).clear(amqp::property::kExpiration);
    const Bytes built = properties.build();
    MessageParts parts;
    // Definitions of earlier versions may have names that are too long.
    parts.exchange = ShortView::cut(exchange_name);
    parts.routing_key = key ? ShortView::cut(*key) : message.routing_key();
    parts.properties = built;
    parts.body_size = message.body().size();
    parts.priority = message.priority();
    parts.persistent = message.persistent();
    parts.provenance = Provenance::moved;
    MessagePtr copy = MessageBuilder::build(core_.pool, parts, message.body());
    if ((message.hides_bcc() && !key) || deaths.hide_deaths()) copy.mutable_get()->hide_bcc();
    Route route = find_targets(queue, exchange, *copy, &deaths);
    return {std::move(copy), std::move(route)};
}

DeadLetters::Copy DeadLetters::due_message(const Queue& queue, const Message& message) {
    MessagePtr copy = after_delay(core_.pool, message);
    Route route = find_targets(queue, &queue.delayed->exchange(), *copy, nullptr);
    return {std::move(copy), std::move(route)};
}

Route DeadLetters::find_targets(
    const Queue& from, Exchange* exchange, const Message& message, const DeathHeaders* deaths) {
    Route route;
    const bool has_own_key =
        deaths && (from.entry.settings.dead_letter_routing_key || deaths->has_spent_cc());
    from.entry.vhost->route(
        exchange, message, route, has_own_key ? std::vector<Bytes>() : copy_keys(message));
    core_.work.add_route(route.passed);
    split_off_other_logs(route, from.entry);
    const auto forms_cycle = [&](const QueueEntry& target) {
        // A delay queue has no name of its own, and routes its messages again later.
        return deaths && !target.delays_for && deaths->forms_cycle(target.name);
    };
    std::erase_if(route.queues, [&](const Queue* one) { return forms_cycle(one->entry); });
    std::erase_if(route.elsewhere, [&](const QueueEntry* one) { return forms_cycle(*one); });
    return route;
}

Enqueued DeadLetters::put(const Route& route, const MessagePtr& message, const Queue* exempt) {
    MessagePtr copy = message;
    copy.mutable_get()->set_published_at_ms(core_.wall_ms());
    if (route.keeps_all()) copy.mutable_get()->keep();
    core_.work.add_message(message->properties().size(), message->body().size(), route.size());
    return enqueuer_.enqueue(route.queues, std::move(copy), Origin::broker, exempt);
}

/// The copy and the settle of the original share one commit, as with dead letters.
void DeadLetters::send(
    Queue& from, const QueuedMessage& original, const MessagePtr& copy, QueueEntry& to,
    const std::shared_ptr<MoveProgress>& progress) {
    Route route;
    route.add(to);
    split_off_other_logs(route, from.entry);
    // The caller has checked that a local queue has space.
    (void)put(route, copy, to.here.get());
    RemoteMoves moves = remote_copies(route, copy);
    if (moves.empty()) return core_.settle(from, original.seq, *original.message);
    RemoteMove::Original sent{from.uid, original.seq, original.message, moves.size()};
    sent.sent = std::make_unique<QueuedMessage>(original);
    sent.progress = progress;
    if (progress) {
        ++progress->in_transit;
        progress->bytes_in_transit += original.message->charge();
        progress->changed_at = core_.now.monotonic;
    }
    send_elsewhere(std::move(moves), std::move(sent));
}

void DeadLetters::publish(const Route& route, const MessagePtr& message) {
    offer(route, message, nullptr);
}

void DeadLetters::offer(const Route& route, const MessagePtr& message, const Queue* exempt) {
    add_rejected(put(route, message, exempt));
    mover_.move(remote_copies(route, message));
}

void DeadLetters::add_rejected(const Enqueued& enqueued) {
    for (Queue* const queue : enqueued.rejected_by) {
        const Message& message = *enqueued.rejected;
        // A message that its sender keeps would otherwise be dead-lettered with each attempt.
        if (queue->entry.settings.overflow != Overflow::reject_publish_dlx ||
            !queue->entry.settings.dead_letter_exchange || has_original(message)) {
            if (core_.observer) core_.observer->on_refused(queue->entry, message, "maxlen");
            continue;
        }
        count_death(core_.stats, *queue, DeathReason::maxlen);
        if (core_.observer)
            core_.observer->on_discarded(queue->entry, message, DeathReason::maxlen);
        const Copy copy = dead_letter(*queue, message, DeathReason::maxlen);
        if (!copy.message) continue;
        if (core_.observer) core_.observer->on_forwarded(queue->entry, *copy.message, copy.route);
        offer(copy.route, copy.message, queue);
    }
}

bool DeadLetters::release_delayed(Queue& queue, const QueuedMessage& entry) {
    Copy copy = due_message(queue, *entry.message);
    if (core_.is_any_closed(copy.route) || !has_space(copy)) return false;
    send_or_hold(queue, {entry}, std::move(copy));
    return true;
}

bool DeadLetters::pass_on_delayed(Queue& queue, const QueuedMessage& entry) {
    QueueEntry& target = *queue.delayed->exchange().delay_queue();
    if (!core_.disk.fits(target, *entry.message)) return false;
    send(queue, entry, with_elapsed_delay(core_.pool, *entry.message, core_.wall_ms()), target);
    return true;
}

bool DeadLetters::has_space(const Copy& copy) {
    constexpr Milliseconds kDiskWarningInterval{60'000};
    const QueueEntry* const target =
        copy.message ? core_.disk.find_lacking(copy.route, *copy.message) : nullptr;
    if (target && next_disk_warning_ <= core_.now.monotonic) {
        next_disk_warning_ = core_.now.monotonic + kDiskWarningInterval;
        core_.log.log(
            LogLevel::warning,
            "dead letters or delayed messages for queue '{}' in vhost '{}' wait for disk space. "
            "Consume or purge a queue, or free space",
            target->name,
            target->vhost->name());
    }
    return target == nullptr;
}

}  // namespace lvt::broker
