#include "broker/core/delivery/enqueuer.h"

#include "broker/core/delivery/deduplication.h"

namespace lvt::broker {

Enqueued Enqueuer::enqueue(
    std::span<Queue* const> queues, MessagePtr&& message, Origin origin, const Queue* exempt) {
    if (queues.size() != 1 || queues.front()->refuses_when_full || queues.front()->stream ||
        queues.front()->duplicates || message->hides_bcc() || core_.own_queues.is_full())
        [[unlikely]]
        return enqueue_in_all(queues, std::move(message), origin, exempt);
    // Most messages go to one queue without a limit, which takes over the caller's reference.
    Queue& queue = *queues.front();
    Placement placement(core_.commits);
    Enqueued result;
    result.stored = message->persistent() && core_.commits.keeps(queue);
    if (result.stored) {
        append(queue, MessagePtr(message), origin, placement);
        store(message, origin, placement);
    } else {
        append(queue, std::move(message), origin, placement);
    }
    return result;
}

[[gnu::noinline]] Enqueued Enqueuer::enqueue_in_all(
    std::span<Queue* const> queues, MessagePtr&& message, Origin origin, const Queue* exempt) {
    Enqueued result;
    // A check may enqueue dead letters, so all checks precede this message's Placement.
    std::vector<const Queue*> repeating;
    std::vector<std::pair<Queue*, DeduplicationKey>> keys;
    MessageIds ids(*message);
    const PublishMark mark = message->hides_bcc() ? mark_of(*message) : PublishMark();
    for (Queue* const queue : queues) {
        Screening screening;
        if (mark.identity && remembers_packets(queue->entry))
            screening = screen_packet(core_, *queue, *mark.identity);
        else if (queue->duplicates)
            screening = screen(core_, *queue, ids);
        if (screening.verdict == Screening::Verdict::duplicate) {
            repeating.push_back(queue);
            ++core_.stats.duplicates_dropped;
            if (core_.observer) core_.observer->on_refused(queue->entry, *message, "duplicate");
            // The confirm waits for a commit, because the original may not be durable yet.
            result.stored |= message->persistent() && core_.commits.keeps(*queue);
            // Without its lease, a leader may know an ID that has ended at its successor. So the
            // confirm must wait for an entry of the log, and this one changes no message.
            const ShardPlace* const shard = queue->entry.shard;
            if (shard && shard->leader_lease_until <= core_.now.monotonic)
                core_.commits.add_delivering(*queue, core_.now.monotonic);
        } else if (
            (screening.verdict == Screening::Verdict::no_memory && origin != Origin::broker) ||
            (queue != exempt && !core_.is_forecast_accepted && lacks_room(*queue, *message))) {
            result.rejected_by.push_back(queue);
        } else if (screening.key) {
            keys.emplace_back(queue, *screening.key);
        }
    }
    result.acceptance = mark.acceptance(result.rejected_by, queues.size());
    result.is_withheld = origin == Origin::mover && result.acceptance == Acceptance::refused;
    if (result.is_withheld) keys.clear();
    const bool has_keeper =
        std::ranges::any_of(queues, [&](const Queue* queue) { return result.is_in(queue); });
    if (result.acceptance == Acceptance::taken && !has_keeper && !queues.empty())
        result.acceptance = Acceptance::passed_over;
    Placement placement(core_.commits);
    auto skipped = repeating.begin();
    for (Queue* const queue : queues) {
        if (skipped != repeating.end() && *skipped == queue)
            ++skipped;
        else if (result.is_in(queue))
            append(*queue, MessagePtr(message), origin, placement);
    }
    result.stored |= !placement.empty();
    if (!placement.empty()) store(message, origin, placement);
    for (const auto& [queue, key] : keys) remember_id(core_, *queue, key, ids);
    if (!result.rejected_by.empty()) result.rejected = std::move(message);
    return result;
}

void Enqueuer::append(Queue& queue, MessagePtr&& message, Origin origin, Placement& placement) {
    if (origin != Origin::broker) ++queue.stats.publish;
    if (queue.stream) return append_to_stream(queue, std::move(message), placement);
    const bool persistent = message->persistent();
    const bool on_disk = core_.commits.keeps(queue);
    if (message->expires()) queue.needs_limit_checks = true;
    if (persistent && on_disk) queue.persistents.add(*message);
    if (queue.tail) [[unlikely]]
        queue.tail->add(queue.order.next_seq(), message);
    const storage::Seq seq = queue.order.enqueue(std::move(message));
    core_.list_to_run(queue);
    if (!on_disk) return;
    if (persistent)
        placement.add({queue.uid, seq});
    else
        queue.changes.pass_over(seq);
}

/// A stream stores every message, whatever its delivery mode, so its offsets have no gaps.
[[gnu::noinline]] void Enqueuer::append_to_stream(
    Queue& queue, MessagePtr&& message, Placement& placement) {
    StreamLog& log = *queue.stream;
    if (queue.tail) queue.tail->add(log.end(), message);
    const storage::Seq seq = log.append(std::move(message), queue.entry.settings);
    queue.count_stream();
    CommitBuilder& commits = core_.commits;
    if (!commits.enabled()) return core_.list_to_run(queue);
    placement.add({queue.uid, seq});
    commits.add_dirty(queue, core_.now.monotonic + core_.options.publish_interval);
    if (!queue.consumers.empty()) commits.request();
    if (std::exchange(log.last_ticket, commits.ticket().value()) != commits.ticket().value())
        core_.wait({commits.ticket(), {}, Waiter::QueueOpened{queue.uid}});
}

void Enqueuer::store(const MessagePtr& message, Origin origin, const Placement& placement) {
    const Milliseconds deadline = core_.now.monotonic + core_.options.publish_interval;
    core_.commits.add_message(message, placement, deadline);
    if (origin != Origin::broker) ++core_.stats.disk_writes;
}

}  // namespace lvt::broker
