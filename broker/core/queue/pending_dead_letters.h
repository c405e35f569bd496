// PendingDeadLetters holds the at-least-once dead letters that have not reached all their targets,
// and schedules their retries. On disk they are still in their queue, with a mark that keeps them
// waiting through a restart or a failover (see delivery/dead_letter_marks.h).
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
    /// These queues have a copy.
    std::vector<storage::QueueUid> arrived = {};
    /// This was the pause before the latest retry.
    Milliseconds pause{0};
};

class PendingDeadLetters {
public:
    /// Each pause is twice as long as the previous one. The longest is RabbitMQ's
    /// dead_letter_worker_publisher_confirm_timeout.
    static constexpr Milliseconds kPauseMin{5'000};
    static constexpr Milliseconds kPauseMax{180'000};
    /// Beyond this much memory, further dead letters stay in their queue.
    static constexpr std::uint64_t kBytesMax = std::uint64_t{64} * 1024 * 1024;
    /// Each queue's share is at least this much, however much the others hold.
    static constexpr std::uint64_t kOwnBytes = std::uint64_t{256} * 1024;

    /// `all_bytes` counts the memory of all queues' pending dead letters, and must outlive this.
    PendingDeadLetters(std::uint64_t& all_bytes, std::uint64_t all_bytes_max)
        : all_bytes_(all_bytes), all_bytes_max_(all_bytes_max) {}
    ~PendingDeadLetters() { all_bytes_ -= bytes_; }
    PendingDeadLetters(const PendingDeadLetters&) = delete;
    PendingDeadLetters& operator=(const PendingDeadLetters&) = delete;

    bool is_full() const { return bytes_ >= kBytesMax; }
    bool exceeds_share() const { return bytes_ >= kOwnBytes && all_bytes_ >= all_bytes_max_; }
    std::size_t size() const { return waiting_.size(); }
    std::uint64_t body_bytes() const { return body_bytes_; }
    /// Returns the time of the next retry, or nothing if no dead letter waits.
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
        all_bytes_ += death.entry.message->charge();
        bytes_ += death.entry.message->charge();
        body_bytes_ += death.entry.message->body().size();
        death.pause = std::clamp(2 * death.pause, kPauseMin, kPauseMax);
        waiting_.emplace(now + death.pause, std::move(death));
    }
    std::optional<PendingDeadLetter> take_due(Milliseconds now) {
        if (waiting_.empty() || waiting_.begin()->first > now) return std::nullopt;
        PendingDeadLetter out = std::move(waiting_.begin()->second);
        waiting_.erase(waiting_.begin());
        all_bytes_ -= out.entry.message->charge();
        bytes_ -= out.entry.message->charge();
        body_bytes_ -= out.entry.message->body().size();
        return out;
    }
    /// Calls visit(MessagePtr&), which may replace the message with a copy.
    template <class Visit>
    void for_each_message(Visit&& visit) {
        for (auto& [due, death] : waiting_) visit(death.entry.message);
    }

private:
    std::uint64_t& all_bytes_;
    const std::uint64_t all_bytes_max_;
    /// The key is the time of the next retry.
    std::multimap<Milliseconds, PendingDeadLetter> waiting_;
    std::uint64_t bytes_ = 0;
    std::uint64_t body_bytes_ = 0;
};

}  // namespace lvt::broker
