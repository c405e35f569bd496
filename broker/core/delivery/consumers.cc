#include "broker/core/delivery/consumers.h"

#include "broker/core/context/session_events.h"
#include "broker/core/context/session_state.h"

#include <algorithm>

namespace lvt::broker {

void Consumers::add(Consumer& consumer) {
    consumer.id = ++last_id_;
    consumers_[consumer.id] = &consumer;
    consumer.queue->consumers.add(consumer);
    log_consumer_event(core_.events, consumer, true);
}

Queue* Consumers::remove(Consumer& consumer) {
    if (consumer.queue) log_consumer_event(core_.events, consumer, false);
    Queue* const queue = std::exchange(consumer.queue, nullptr);
    consumers_.erase(consumer.id);
    if (const auto check = std::exchange(consumer.slow_start_check, {}))
        slow_starts_.erase({*check, consumer.id});
    if (!queue) return nullptr;
    queue->last_left_by = consumer.channel->session->number;
    if (consumer.exclusive) queue->has_exclusive_consumer = false;
    queue->consumers.remove(consumer);
    return queue;
}

void Consumers::forget_unacked(Consumer& consumer) {
    const std::uint64_t count = consumer.unacked.count();
    consumer.unacked.take_range(0, consumer.unacked.next_index(), [](Unacked&&) {});
    release(*consumer.channel_credit, count);
}

void Consumers::release(Credit& credit, std::uint64_t amount) {
    credit.give_back(amount);
    if (credit.parked.empty() || !credit.available()) return;
    std::vector<Consumer*> waiting = std::exchange(credit.parked, {});
    if (waiting.size() > 1) {
        std::stable_sort(waiting.begin(), waiting.end(), [](const auto* a, const auto* b) {
            return a->served_at < b->served_at;
        });
    }
    for (Consumer* const consumer : waiting) {
        consumer->queue->consumers.unpark(*consumer);
        core_.list_to_run(*consumer->queue);
    }
}

/// Beyond their limit, unacknowledged messages may take as much memory again. A queue gets a part
/// of that while many more of its messages would fit. So large messages stop first, and a queue
/// whose clients hold nothing never stops.
[[gnu::noinline]] bool Consumers::holds_its_share(const Queue& queue) const {
    constexpr std::uint64_t kSpareMessages = 64;
    const Credit& all = core_.all_unacked;
    const std::uint64_t spare = 2 * all.limit - std::min(all.used, 2 * all.limit);
    return queue.unacked_body_bytes * kSpareMessages > spare * queue.unacked;
}

[[gnu::noinline]] void Consumers::hold_back(const Queue& queue) {
    if (!queue.consumers.empty()) held_back_.insert(queue.uid);
}

void Consumers::resume_held_back() {
    std::erase_if(held_back_, [this](storage::QueueUid uid) {
        Queue* const queue = core_.topology.find_queue(uid);
        if (queue && lacks_memory(*queue)) return false;
        if (queue) core_.list_to_run(*queue);
        return true;
    });
}

void Consumers::warn_of_unacked() {
    if (core_.now.monotonic < next_warning_) return;
    constexpr Milliseconds kPause{60'000};
    next_warning_ = core_.now.monotonic + kPause;
    const Consumer& consumer = *core_.all_unacked.parked.front();
    core_.log.log(
        LogLevel::warning,
        "clients hold {} bytes without an ack, the limit is {} (unacked_memory_ratio): {} "
        "consumers get no more deliveries until there are acks; '{}' of {} holds {} messages of "
        "queue '{}'",
        core_.all_unacked.used,
        core_.all_unacked.limit,
        core_.all_unacked.parked.size(),
        consumer.tag,
        consumer.channel->session->peer,
        consumer.unacked.count(),
        consumer.queue->entry.name);
}

Milliseconds Consumers::time_until_open(const Consumer& consumer) const {
    const Milliseconds interval = core_.options.slow_start_interval;
    const SlowStart& window = consumer.slow_start;
    const Unacked* const oldest = consumer.unacked.oldest();
    // It has used its quota, and would have left within an interval if it wanted no more.
    if (!oldest) return window.settled_at() + interval - core_.elapsed();
    // In a shared queue, a window that is too large takes the work of the other consumers.
    const int intervals = consumer.queue->consumers.is_shared() ? 16 : 4;
    return window.opens_at(oldest->handed_out_at, intervals * interval) - core_.elapsed();
}

void Consumers::watch_slow_start(Consumer& consumer) {
    const Milliseconds due = core_.now.monotonic + time_until_open(consumer);
    // An earlier check is kept, and arms the next one.
    if (consumer.slow_start_check && *consumer.slow_start_check <= due) return;
    if (consumer.slow_start_check) slow_starts_.erase({*consumer.slow_start_check, consumer.id});
    consumer.slow_start_check = due;
    slow_starts_.emplace(due, consumer.id);
}

void Consumers::run_slow_starts() {
    while (!slow_starts_.empty() && slow_starts_.begin()->first <= core_.now.monotonic) {
        Consumer& consumer =
            *consumers_.at(slow_starts_.extract(slow_starts_.begin()).value().second);
        consumer.slow_start_check.reset();
        const std::uint64_t unacked = consumer.prefetch.used;
        if (!consumer.slow_start.is_full(unacked, consumer.unacked.next_index())) continue;
        if (time_until_open(consumer) > Milliseconds(0)) {
            watch_slow_start(consumer);
        } else {
            consumer.slow_start.open(unacked, core_.elapsed());
            release(consumer.prefetch, 0);
        }
    }
}

}  // namespace lvt::broker
