// QueueRecord: the state of a durable queue on disk. Only the entries of durable commits change it.
// A running queue, a recovery and a replica apply the same entries, so they reach the same state.
#pragma once

#include "broker/core/record/deduplication_record.h"
#include "broker/core/record/lease_record.h"
#include "broker/core/record/seq_set.h"
#include "broker/core/record/stream_record.h"
#include "storage/durable_store.h"
#include "storage/record.h"

#include <map>
#include <memory>
#include <variant>
#include <vector>

namespace lvt::broker {

/// Describes consecutive messages that one commit adds to a queue.
struct MessagesEntry {
    storage::QueueUid queue;
    storage::SeqRun run;
    std::uint64_t body_bytes = 0;
    /// At least one of the messages has its own expiration.
    bool expires = false;
};

/// This is one change that a commit makes to one queue.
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
    /// Restores the record from a snapshot. Commits up to `as_of` may be applied again.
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

    /// Returns the record's state for a snapshot.
    storage::QueueState state(storage::QueueUid queue) const;

    /// Returns a seq above all that the record knows.
    storage::Seq next_seq() const { return next_seq_; }
    /// Returns the settled seqs. They include those that were never stored: transient messages, and
    /// messages that were settled before their commit was built.
    const SeqSet& settled() const { return settled_; }
    bool lives(storage::Seq seq) const { return seq < next_seq_ && !settled_.contains(seq); }
    /// Returns the number of live messages.
    std::uint64_t count() const { return live_; }
    /// Returns the size of their bodies, which is an estimate unless exact().
    std::uint64_t body_bytes() const;
    bool exact() const { return exact_ && unsized_ == 0; }
    /// Estimates the sum of Message::charge() over the live messages.
    std::uint64_t bytes() const;
    /// Returns true if a live message may have its own expiration.
    bool expiring() const { return expiring_ && live_ > 0; }
    /// Returns null if no counts have been committed for the message.
    const Counts* find_counts(storage::Seq seq) const;
    /// Returns the leases of live messages.
    const LeaseRecord& leases() const { return leases_; }
    const DeduplicationRecord& deduplication() const { return deduplication_; }
    /// Returns null unless the record is that of a stream which has been used.
    const StreamRecord* stream() const { return stream_.get(); }
    /// Returns true if any of the messages may have been delivered.
    bool delivering() const { return delivering_; }
    /// Returns exactly the messages that have been delivered. Requires that delivering() is false.
    const std::vector<storage::SeqRun>& delivered() const { return delivered_; }

private:
    void settle(storage::Lsn lsn, storage::SeqRun run);
    StreamRecord& change_stream();
    /// Marks the skipped seqs as settled, because they will never be stored.
    void raise_next(storage::Seq next);

    /// The sizes of the commits up to this one are counted already.
    storage::Lsn as_of_;
    storage::Seq next_seq_ = 1;
    SeqSet settled_;
    std::uint64_t live_ = 0;
    std::uint64_t body_bytes_ = 0;
    /// This many settled messages still count in body_bytes_, until a commit gives the new size.
    std::uint64_t unsized_ = 0;
    /// It is false after a snapshot from a version that counted less exactly.
    bool exact_ = true;
    bool expiring_ = false;
    bool delivering_ = false;
    std::vector<storage::SeqRun> delivered_;
    std::map<storage::Seq, Counts> counts_;
    /// Each leased message also has an entry in counts_.
    LeaseRecord leases_;
    DeduplicationRecord deduplication_;
    /// Copies of the record share it until one of them changes it.
    std::shared_ptr<StreamRecord> stream_;
};

}  // namespace lvt::broker
