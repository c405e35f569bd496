// PendingDeadLetters: what a queue has given up and not all of its targets have (x-dead-letter-
// strategy: at-least-once). It is tried again after a while. On disk it is in the
// queue: after a restart, or where another node takes over, it stands there as before.
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/queue/consumer.h"
#include "protocol/base/clock.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

struct PendingDeadLetter {
    QueuedMessage entry;
    DeathReason reason = DeathReason::rejected;
    /// Queues that have a copy.
    std::vector<storage::QueueUid> arrived = {};
    /// Before its last try.
    Milliseconds pause{0};
};

class PendingDeadLetters {
public:
    /// Each pause is twice as long as the one before. The longest is RabbitMQ's dead_letter_worker_publisher_confirm_timeout.
    static constexpr Milliseconds kPauseMin{5'000};
    static constexpr Milliseconds kPauseMax{180'000};
    /// In memory. What dies then stays in the queue as it was.
    static constexpr std::uint64_t kBytesMax = std::uint64_t{64} * 1024 * 1024;

    bool is_full() const { return bytes_ >= kBytesMax; }
    std::size_t size() const { return waiting_.size(); }
    std::uint64_t body_bytes() const { return body_bytes_; }
    /// Nothing: none waits.
    std::optional<Milliseconds> next_try() const {
        if (waiting_.empty()) return std::nullopt;
        return waiting_.begin()->first;
    }
    /// Calls visit(const QueuedMessage&) for each message.
    template <class Visit>
    void for_each(Visit&& visit) const {
        for (const auto& [due, death] : waiting_) visit(death.entry);
    }

    void hold(PendingDeadLetter death, Milliseconds now) {
        bytes_ += death.entry.message->charge();
        body_bytes_ += death.entry.message->body().size();
        death.pause = std::clamp(2 * death.pause, kPauseMin, kPauseMax);
        waiting_.emplace(now + death.pause, std::move(death));
    }
    std::optional<PendingDeadLetter> take_due(Milliseconds now) {
        if (waiting_.empty() || waiting_.begin()->first > now) return std::nullopt;
        PendingDeadLetter out = std::move(waiting_.begin()->second);
        waiting_.erase(waiting_.begin());
        bytes_ -= out.entry.message->charge();
        body_bytes_ -= out.entry.message->body().size();
        return out;
    }

private:
    /// By their next tries.
    std::multimap<Milliseconds, PendingDeadLetter> waiting_;
    std::uint64_t bytes_ = 0;
    std::uint64_t body_bytes_ = 0;
};

}  // namespace lvt::broker
