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

void Consumers::watch_slow_start(Consumer& consumer) {
    consumer.slow_start_armed = true;
    slow_starts_.emplace_back(core_.now.monotonic + core_.options.slow_start_interval, consumer.id);
}

void Consumers::run_slow_starts() {
    while (!slow_starts_.empty() && slow_starts_.front().first <= core_.now.monotonic) {
        const auto found = consumers_.find(slow_starts_.front().second);
        slow_starts_.pop_front();
        if (found == consumers_.end()) continue;
        Consumer& consumer = *found->second;
        consumer.slow_start_armed = false;
        if (consumer.slow_start.on_tick()) {
            release(consumer.prefetch, 0);
        } else if (consumer.slow_start.full()) {
            watch_slow_start(consumer);
        }
    }
}

}  // namespace lvt::broker
