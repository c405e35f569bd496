// JournalHistory: the combined result of all commits that a broker has ever written, applied in
// order and never retired. A queue must hold exactly this after a restart, wherever its messages
// are stored by then.
#pragma once

#include "broker/core/core.h"
#include "broker/core/topology/topology.h"
#include "tests/storage/piece_collector.h"

#include <map>
#include <set>
#include <vector>

namespace lvt::broker {

class JournalHistory {
public:
    struct Stored {
        Bytes body;
        std::uint64_t published_at_ms = 0;
    };
    using Live = std::map<storage::QueueUid, std::map<storage::Seq, Stored>>;

    void on_append(storage::Lsn lsn, ByteView record);
    /// Returns each queue's record after the commits up to `last`.
    std::map<storage::QueueUid, QueueRecord> records(storage::Lsn last) const;
    /// Drops the commits after `last`, as a power failure does.
    void forget_after(storage::Lsn last);
    Live live() const;

private:
    struct Commit {
        storage::Lsn lsn;
        std::vector<std::pair<std::vector<storage::Target>, Stored>> messages;
        std::vector<storage::SettledEntry> settled;
        std::vector<QueueLogEntry> entries;
    };
    std::vector<Commit> commits_;
    /// Pieces precede their message, in commits of the same turn.
    storage::PieceCollector pieces_{
        [](std::uint64_t, std::uint32_t) { return std::optional<Bytes>(); }};
};

/// Fails the test if the broker's state differs from the history. Requires that the broker has just
/// recovered, or has nothing left to write.
void expect_as_written(const Core& core, const JournalHistory& history);

/// Fails the test if a queue's record differs from the result of its durable commits.
void expect_records(const Core& core, const JournalHistory& history);

}  // namespace lvt::broker
