// JournalHistory: what all commits of a broker's life say together, read one after the other and never retired. It is what a queue must
// hold after a restart, wherever its messages have gone meanwhile.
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
    /// What the commits up to `last` make of each queue's record.
    std::map<storage::QueueUid, QueueRecord> records(storage::Lsn last) const;
    /// A power failure: what came after is void.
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
    /// Pieces stand in front of their message, in commits of the same turn.
    storage::PieceCollector pieces_{
        [](std::uint64_t, std::uint32_t) { return std::optional<Bytes>(); }};
};

/// Fails the test where a broker that has just recovered, or has nothing left to write, knows anything else than the history.
void expect_as_written(const Core& core, const JournalHistory& history);

/// ... or where the record of a queue is not what its durable commits say.
void expect_records(const Core& core, const JournalHistory& history);

}  // namespace lvt::broker
