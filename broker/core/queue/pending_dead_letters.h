// PendingDeadLetters holds the dead letters and due delayed messages of a queue that have not
// reached all their targets, and schedules their retries. The store still has them in their queue.
// A mark keeps a dead letter waiting through a restart or a failover (delivery/dead_letter_marks.h).
//
// The messages that wait for the same target form a line, of which only the first is retried:
//
//   front (in memory) | pages | back (in memory)
//
// Messages without a target have nothing in common, so each retry passes through their whole line.
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/queue/consumer.h"
#include "protocol/base/clock.h"

#include <deque>
#include <map>
#include <optional>
#include <tuple>
#include <vector>

namespace lvt::broker {

class Repacker;

struct PendingDeadLetter {
    QueuedMessage entry;
    DeathReason reason = DeathReason::rejected;
    /// The message waits even if it is routed to no queue.
    bool needs_target = false;
    /// These queues have a copy.
    std::vector<storage::QueueUid> arrived = {};
    /// The message has waited before, first in the line of `awaited`, and last for `pause`.
    bool is_retry = false;
    storage::QueueUid awaited = {};
    Milliseconds pause{0};
    /// This queue has rejected the latest attempt. It is 0 if no queue can take the message.
    storage::QueueUid rejected_by = {};
    /// That queue belongs to another node or log, so its answers come late.
    bool is_rejected_elsewhere = false;
    /// A purge has given the message up.
    bool is_purged = false;
};

class PendingDeadLetters {
public:
    /// The messages that wait for disk space await this instead of a queue.
    static constexpr storage::QueueUid kDisk{UINT64_MAX};

    // Each pause is twice as long as the previous one.

    /// These bound the pauses of messages without a target. The longest is RabbitMQ's
    /// dead_letter_worker_publisher_confirm_timeout.
    static constexpr Milliseconds kPauseMin{5'000};
    static constexpr Milliseconds kPauseMax{180'000};
    /// This is the first pause of messages that wait for room in their target.
    static constexpr Milliseconds kRoomPauseMin{10};
    /// This is their longest if the target is elsewhere, so that nothing calls wake().
    static constexpr Milliseconds kRemotePauseMax{1'000};

    /// `gauge` counts the bytes in memory, and must outlive this object.
    explicit PendingDeadLetters(std::uint64_t& gauge) : gauge_(gauge) {}
    ~PendingDeadLetters();
    PendingDeadLetters(const PendingDeadLetters&) = delete;
    PendingDeadLetters& operator=(const PendingDeadLetters&) = delete;

    // These three include the messages in pages.
    std::size_t size() const { return count_; }
    std::uint64_t bytes() const { return bytes_; }
    std::uint64_t body_bytes() const { return body_bytes_; }
    /// Returns true if messages wait for room in this queue.
    bool awaits(storage::QueueUid target) const;
    /// Returns how many messages wait for this target, and are not purged.
    std::size_t count_for(storage::QueueUid target) const;
    /// Returns the time of the next retry that needs no page.
    std::optional<Milliseconds> next_try() const;

    void hold(PendingDeadLetter death, Milliseconds now);
    /// Ends the pause of the messages that wait for this queue.
    void wake(storage::QueueUid target, Milliseconds now);
    /// Makes these messages due as purged ones, and returns their number.
    std::size_t purge(storage::QueueUid target, Milliseconds now);
    std::optional<PendingDeadLetter> take_due(Milliseconds now);
    /// Takes out a message that needs no page, whether or not it is due.
    std::optional<QueuedMessage> take_any();

    /// Takes out the last messages of a line for the page `id`. Returns none if no line has
    /// `least_bytes` to spare. The page has about `page_bytes`, by Message::charge().
    std::vector<QueuedMessage> page_out(
        storage::PageId id, std::uint64_t least_bytes, std::uint64_t page_bytes,
        storage::Seq stored_end);
    /// Returns a page that is needed next, but each page only once.
    std::optional<storage::PageId> take_wanted_page();
    bool is_loading(storage::PageId id) const;
    void page_in(storage::PageId id, std::vector<QueuedMessage> entries);
    void repack(Repacker& repacker);
    /// Calls visit(const QueuedMessage&) for each message in memory.
    template <class Visit>
    void for_each(Visit&& visit) const {
        for (const auto& [key, line] : lines_) {
            for (const QueuedMessage& entry : line.front) visit(entry);
            for (const QueuedMessage& entry : line.back) visit(entry);
        }
    }
    /// Calls visit(storage::PageId).
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        for (const auto& [key, line] : lines_)
            for (const storage::PageId id : line.pages) visit(id);
    }

private:
    /// It consists of the awaited queue, the reason, and the queues that have a copy.
    using Key = std::tuple<storage::QueueUid, DeathReason, std::vector<storage::QueueUid>>;
    struct Line {
        bool needs_page() const { return front.empty() && !pages.empty(); }

        std::deque<QueuedMessage> front;
        std::deque<storage::PageId> pages;
        std::deque<QueuedMessage> back;
        std::uint64_t back_bytes = 0;
        std::size_t count = 0;
        bool is_loading = false;
        Milliseconds next_try{0};
        Milliseconds pause{0};
        /// The present round of retries takes this many more messages.
        std::size_t left = 0;
        /// The next round for a queue elsewhere takes this many. It is 0 for any other line.
        std::size_t window = 0;
        /// This many messages of the latest round are back at the front.
        std::size_t returned = 0;
        /// This many of the first messages are purged.
        std::size_t purged = 0;
    };

    QueuedMessage take_first(Line& line);
    void charge(const QueuedMessage& entry);
    void discharge(const QueuedMessage& entry);

    std::uint64_t& gauge_;
    std::map<Key, Line> lines_;
    std::size_t count_ = 0;
    std::uint64_t bytes_ = 0;
    std::uint64_t body_bytes_ = 0;
};

}  // namespace lvt::broker
