// ReservedMessages: messages of a queue that clients have held since another process, or another node, served the queue. Nobody gets them before their
// time, unless those who held them take them over: clients of SQS by their endpoint (Leases), others as their consumers come (Claims).
#pragma once

#include "broker/core/queue/consumer.h"
#include "broker/core/queue/memory_share.h"
#include "broker/core/queue/queue_record.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class ReservedMessages {
public:
    /// Returns the leases that have not ended at `system_ms` on the system clock, or null. Their
    /// ends are converted to the MessageClock, which shows `now_ms`. Requires that the queue has
    /// just been restored, so that all live messages are in the store.
    static std::unique_ptr<ReservedMessages> find(
        const QueueRecord& record, std::uint64_t system_ms, std::uint64_t now_ms);

    /// One that is to be read from the store.
    void await(storage::Seq seq, std::uint64_t until_ms);
    void hold(QueuedMessage entry, std::uint64_t until_ms);
    /// Holds a message for delayed retry, and counts its memory in `gauge`.
    void delay(QueuedMessage entry, std::uint64_t until_ms, std::uint64_t& gauge);
    std::size_t delayed_count() const { return delayed_.size(); }
    bool knows(storage::Seq seq) const { return awaits(seq) || messages_.contains(seq); }
    /// Where it awaits this one: it comes as all others do.
    void forget(storage::Seq seq);
    /// Nothing where it is not at hand.
    std::optional<QueuedMessage> take(storage::Seq seq);

    /// Some of them are still to be read from the store.
    bool awaits() const { return !awaited_.empty(); }
    bool awaits(storage::Seq seq) const { return awaited_.contains(seq); }
    /// Where it awaits this one.
    void add(QueuedMessage entry);
    /// All below was read: what did not come is not there.
    void pass(storage::Seq covered);
    bool empty() const { return awaited_.empty() && messages_.empty(); }

    /// Those whose time is up.
    std::vector<QueuedMessage> take_due(std::uint64_t now_ms);
    std::optional<std::uint64_t> next_end() const {
        return ends_.empty() ? std::nullopt : std::optional(ends_.begin()->first);
    }
    /// The first one, in the queue's order. Where !awaits() and !empty().
    QueuedMessage take_first();

private:
    /// By seq, the memory of the messages that wait for a retry.
    std::map<storage::Seq, MemoryShare> delayed_;
    /// By seq, when they end.
    std::map<storage::Seq, std::uint64_t> awaited_;
    std::map<storage::Seq, std::pair<std::uint64_t, QueuedMessage>> messages_;
    std::set<std::pair<std::uint64_t, storage::Seq>> ends_;
};

}  // namespace lvt::broker
