// QueueRecord: what is true of a durable queue on disk. It changes by nothing but the entries of commits, once these are durable. A live queue, a
// restart and a replica apply the same entries, so they come to the same.
#pragma once

#include "broker/core/queue/deduplication_record.h"
#include "broker/core/queue/lease_record.h"
#include "broker/core/queue/seq_set.h"
#include "storage/durable_store.h"
#include "storage/record.h"

#include <map>
#include <variant>
#include <vector>

namespace lvt::broker {

/// Messages of one commit that stand one behind the other in a queue.
struct MessagesEntry {
    storage::QueueUid queue;
    storage::SeqRun run;
    /// Of their bodies.
    std::uint64_t body_bytes = 0;
    /// One of them has an expiration of its own.
    bool expires = false;
};

/// What a commit says of one queue.
using QueueLogEntry = std::variant<
    MessagesEntry, storage::SettledEntry, storage::FloorEntry, storage::CountsEntry,
    storage::DeliveringEntry, storage::DeliveredAtStopEntry>;

inline storage::QueueUid queue_of(const QueueLogEntry& entry) {
    return std::visit([](const auto& one) { return one.queue; }, entry);
}

class QueueRecord {
public:
    using Counts = storage::QueueState::Counts;

    QueueRecord() = default;
    /// As a snapshot has it. Commits up to `as_of` may be applied once more.
    QueueRecord(const storage::QueueState& state, storage::Lsn as_of);

    void apply(storage::Lsn lsn, const QueueLogEntry& entry) {
        std::visit([&](const auto& one) { apply(lsn, one); }, entry);
    }
    void apply(storage::Lsn lsn, const MessagesEntry& entry);
    void apply(storage::Lsn lsn, const storage::SettledEntry& entry);
    void apply(storage::Lsn lsn, const storage::FloorEntry& entry);
    void apply(storage::Lsn lsn, const storage::CountsEntry& entry);
    void apply(storage::Lsn lsn, const storage::DeliveringEntry& entry);
    void apply(storage::Lsn lsn, const storage::DeliveredAtStopEntry& entry);

    /// For a snapshot.
    storage::QueueState state(storage::QueueUid queue) const;

    /// Above all that it knows of.
    storage::Seq next_seq() const { return next_seq_; }
    /// Done with, and what never came: transient messages, and those that were settled before their commit was made.
    const SeqSet& settled() const { return settled_; }
    bool lives(storage::Seq seq) const { return seq < next_seq_ && !settled_.contains(seq); }
    /// How many live.
    std::uint64_t count() const { return live_; }
    /// Of their bodies; an estimate where not exact().
    std::uint64_t body_bytes() const;
    bool exact() const { return exact_ && unsized_ == 0; }
    /// As Message::charge() would say, about.
    std::uint64_t bytes() const;
    /// Some of them may have an expiration of their own.
    bool expiring() const { return expiring_ && live_ > 0; }
    /// Null where the message never came back.
    const Counts* find_counts(storage::Seq seq) const;
    /// Of messages that live.
    const LeaseRecord& leases() const { return leases_; }
    const DeduplicationRecord& deduplication() const { return deduplication_; }
    /// Any of them may have been handed out.
    bool delivering() const { return delivering_; }
    /// Where not delivering(): exactly these have been.
    const std::vector<storage::SeqRun>& delivered() const { return delivered_; }

private:
    void settle(storage::Lsn lsn, storage::SeqRun run);
    /// What stands between is settled: it has not come, and will not.
    void raise_next(storage::Seq next);

    /// Sizes of commits up to it are counted.
    storage::Lsn as_of_;
    storage::Seq next_seq_ = 1;
    SeqSet settled_;
    std::uint64_t live_ = 0;
    std::uint64_t body_bytes_ = 0;
    /// So many in body_bytes_ are settled, and no commit has said what is left without them.
    std::uint64_t unsized_ = 0;
    /// False: from a snapshot of a version that did not count as exactly.
    bool exact_ = true;
    bool expiring_ = false;
    bool delivering_ = false;
    std::vector<storage::SeqRun> delivered_;
    std::map<storage::Seq, Counts> counts_;
    /// Each of its messages has counts too.
    LeaseRecord leases_;
    DeduplicationRecord deduplication_;
};

}  // namespace lvt::broker
