// ReservedMessages withholds messages from delivery until a deadline. They wait for a delayed
// retry, or clients have held them since before a restart or failover. Those clients can take them
// over: SQS clients through their endpoint (Leases), and consumers through ConsumerTakeover.
#pragma once

#include "broker/core/queue/consumer.h"
#include "broker/core/queue/memory_share.h"
#include "broker/core/record/queue_record.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class ReservedMessages {
public:
    /// Returns the waiting dead letters and the leases that have not ended at `system_ms` on the
    /// system clock, or null. The ends are converted to the MessageClock, which shows `now_ms`.
    /// Requires that the queue has just been restored, so that all live messages are in the store.
    static std::unique_ptr<ReservedMessages> find(
        const QueueRecord& record, std::uint64_t system_ms, std::uint64_t now_ms);

    /// Reserves a message that must still be read from the store.
    void await(storage::Seq seq, std::uint64_t until_ms);
    void hold(QueuedMessage entry, std::uint64_t until_ms);
    /// Holds a message for delayed retry, and counts its memory in `gauge`.
    void delay(QueuedMessage entry, std::uint64_t until_ms, std::uint64_t& gauge);
    /// Counts the memory of a retry that is about to be added.
    void count_retry(const QueuedMessage& entry, std::uint64_t& gauge);
    std::size_t delayed_count() const { return delayed_.size(); }
    bool knows(storage::Seq seq) const { return awaits(seq) || messages_.contains(seq); }
    /// Cancels the reservation of an awaited message, which is then paged in like any other.
    void forget(storage::Seq seq);
    /// Returns nothing if the message is not reserved, or has not been read yet.
    std::optional<QueuedMessage> take(storage::Seq seq);

    /// Returns true if some messages must still be read from the store.
    bool awaits() const { return !awaited_.empty(); }
    bool awaits(storage::Seq seq) const { return awaited_.contains(seq); }
    /// Adds a message that has been read. Requires awaits(entry.seq).
    void add(QueuedMessage entry);
    /// Stops awaiting messages below `covered`, because the read has shown that they do not exist.
    void pass(storage::Seq covered);
    /// Requires awaits().
    storage::Seq first_awaited() const { return awaited_.begin()->first; }
    std::vector<storage::Seq> first_awaited(std::size_t count_max) const;
    /// Counts the messages that have been read.
    const MessageTally& tally() const { return tally_; }
    bool empty() const { return awaited_.empty() && messages_.empty(); }

    /// Takes out the messages whose reservation has ended.
    std::vector<QueuedMessage> take_due(std::uint64_t now_ms);
    std::optional<std::uint64_t> next_end() const {
        return ends_.empty() ? std::nullopt : std::optional(ends_.begin()->first);
    }
    struct Taken {
        QueuedMessage entry;
        std::uint64_t until_ms = 0;
        bool is_retry = false;
    };
    /// Takes out the message with the lowest seq. Requires !awaits() and !empty().
    Taken take_first();
    /// Calls visit(MessagePtr&), which may replace the message with a copy.
    template <class Visit>
    void for_each_message(Visit&& visit) {
        for (auto& [seq, held] : messages_) visit(held.second.message);
    }

private:
    /// This counts the memory of each message that waits for a retry.
    std::map<storage::Seq, MemoryShare> delayed_;
    /// The values are the ends of the reservations.
    std::map<storage::Seq, std::uint64_t> awaited_;
    std::map<storage::Seq, std::pair<std::uint64_t, QueuedMessage>> messages_;
    std::set<std::pair<std::uint64_t, storage::Seq>> ends_;
    MessageTally tally_;
};

}  // namespace lvt::broker
