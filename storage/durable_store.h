// DurableStore: everything that survives a restart. RocksStore (journal + RocksDB) is the real one, MemoryStore its
// deterministic twin for tests and simulation; a broker without a data directory has none at all.
//
// The core decides what happened and numbers the commits; the store makes them durable in that order, and moves what still lives
// from old journal segments into chunks, in the background.
#pragma once

#include "protocol/base/result.h"
#include "storage/draft.h"
#include "storage/record.h"

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace lvt::storage {

/// One queue as the core knows it at a commit.
struct QueueState {
    QueueUid queue;
    /// The next message gets this one.
    Seq next_seq = 1;
    /// Everything below is settled.
    Seq floor = 1;
    /// Settled at or above floor; ascending, disjoint, not adjacent.
    std::vector<SeqRun> settled;
    /// Persistent messages not settled.
    std::uint64_t live_messages = 0;
    std::uint64_t live_bytes = 0;
    /// Octets of their bodies alone. Nothing: whoever wrote the state did not count them, and live_messages may be too high.
    std::optional<std::uint64_t> live_body_bytes;
    /// Some of them may have an expiration of their own.
    bool expiring = false;
    /// Messages may have been handed out since the last clean stop.
    bool delivering = false;
    /// After a clean stop: what had been handed out.
    std::vector<SeqRun> delivered;
    /// Messages whose counts are not zero, ascending.
    struct Counts {
        Seq seq = 0;
        std::uint32_t delivery_count = 0;
        std::uint32_t return_count = 0;
        bool operator==(const Counts&) const = default;
    };
    std::vector<Counts> counts;

    bool operator==(const QueueState&) const = default;
};

/// The core's durable state as of a commit: what the store needs to tell live messages from dead ones. A queue that is not
/// in it does not exist any more.
struct StateSnapshot {
    Lsn as_of;
    /// Opaque: all metadata (users, vhosts, exchanges, queues, bindings).
    Bytes metadata;
    std::vector<QueueState> queues;
    /// The metadata has changes that no durable commit has. This flag is not stored.
    bool is_ahead_of_journal = false;
};

/// Answer to a read. On the way back to the core.
struct ColdBatch {
    QueueUid queue;
    /// As asked.
    Seq from = 0;
    /// Ascending. May hold settled ones: the core filters.
    std::vector<StoredMessage> messages;
    /// Everything stored in [from, covered) is in `messages`. covered > from unless nothing was stored in the range at all, then
    /// covered = the `to` that was asked.
    Seq covered = 0;
    /// If this is not empty, the read has met a damaged table. It has no messages then, and
    /// `covered` is `from`.
    std::string damage = {};
    /// See ColdRead.
    bool is_replay = false;
    ReadPurpose purpose = {};
};

struct StoreHealth {
    /// The last commit that was appended, and the last one that is durable.
    Lsn appended;
    Lsn durable;
    /// Describes the first damage that was found since the start or the last repair; empty: none.
    std::string damage;
};

/// A copy of a running store has two steps, because its caller chooses where the commits end.
struct CopyRequest {
    /// The directory must be empty or not exist.
    std::filesystem::path target;
    /// The store calls this when it has copied its tables, and then waits for end_copy().
    std::function<void()> on_tables_copied;
    /// The store calls this once, on any thread. A copy that has failed is removed by then.
    std::function<void(Result<void>)> done;
};

/// What the store tells. All are called from threads of the store, never from inside a call to it; the
/// receiver posts them to the core.
struct StoreEvents {
    /// Every commit up to this one survives a crash. Ascending.
    std::function<void(Lsn)> on_durable;
    std::function<void(ColdBatch)> on_read;
    /// The journal wants to retire commits up to `last`: answer with provide_snapshot(), as of a commit >= last (the last one
    /// appended will do). Not asked again before on_retired.
    std::function<void(Lsn last)> on_want_snapshot;
    /// The commits up to `last` have left the journal.
    std::function<void(Lsn last)> on_retired;
    /// The answer to take_page().
    std::function<void(Page)> on_page;
    /// So many octets of pages are out of memory now.
    std::function<void(std::uint64_t bytes)> on_pages_settled;
    /// Nothing can be made durable any more (a failed fsync, a write that cannot succeed): the broker has to stop.
    std::function<void(Error)> on_fatal;
};

/// Told, in this order, by recover(): the snapshot if there is one, every commit behind it, and then what messages these hold.
class RecoveryVisitor {
public:
    virtual ~RecoveryVisitor() = default;
    virtual Result<void> on_snapshot(StateSnapshot snapshot) = 0;
    /// `record` as handed to append(). Commits that are older than the snapshot's as_of may be among them: what they say is in the
    /// snapshot already.
    virtual Result<void> on_commit(Lsn lsn, ByteView record) = 0;
    /// Once more, when all commits are known, in their order. Takes out the targets that are settled: read() gives the message for
    /// those that stay. Where it is in pieces, `content` is the first of them, or empty: then that is lost.
    virtual Result<void> on_message(Lsn lsn, MessageEntry& message) = 0;
};

class DurableStore {
public:
    virtual ~DurableStore() = default;

    /// Once, before anything else. Answers the last lsn found (0 = none): the next append is one more.
    virtual Result<Lsn> recover(RecoveryVisitor& visitor) = 0;
    /// Starts the threads. After recover().
    virtual Result<void> start(StoreEvents events) = 0;

    /// Begins a copy that another broker can open. Any thread may call it.
    virtual void copy_to(CopyRequest request) = 0;
    /// Lets the copy continue after CopyRequest::on_tables_copied. It gets the commits up to
    /// `whole_up_to`, which must be health().durable from after that event, and the group entries of
    /// later durable commits. Without a number the copy fails. Any thread may call it.
    virtual void end_copy(std::optional<Lsn> /*whole_up_to*/) {}

    // From here on: the core's thread only. None of them blocks or waits for a disk.

    /// `lsn` is the last one plus one. Durable when on_durable says so. A commit should stay below 2 MB.
    virtual void append(Lsn lsn, Draft record) = 0;
    /// Replies through on_read with messages of durable commits.
    virtual void read(const ColdRead& read) = 0;
    /// Starts to index new commits while they are written. Otherwise the first read() does that,
    /// and must go through the journal first.
    virtual void follow_journal() = 0;
    /// The answer to on_want_snapshot. It is used once its as_of is durable.
    virtual void provide_snapshot(StateSnapshot snapshot) = 0;
    /// Nothing of the queue below `floor` is needed any more; gives the space back in time.
    virtual void reclaim(QueueUid queue, Seq floor) = 0;

    // What is out of memory for as long as the process lives.

    /// Keeps it in memory until it is on the disk; on_pages_settled tells.
    virtual void write_page(PageId id, Draft bytes) = 0;
    /// Gives back a copy. The page stays until it is dropped.
    virtual void take_page(PageId id) = 0;
    virtual void drop_page(PageId id) = 0;

    /// Returns the space that neither the store nor what it was given needs (see DiskLedger), or
    /// nothing if it knows no limit. The nearer that is to `wanted_bytes`, the harder the store
    /// works to free space, so this should be called regularly.
    virtual std::optional<std::uint64_t> check_space(std::uint64_t /*wanted_bytes*/) {
        return std::nullopt;
    }
    /// Frees a little reserved space for another file of the data directory. Returns false if no
    /// reserve is left. It may block, and any thread may call it.
    virtual bool release_reserve() { return false; }
    /// Returns the memory of the store's caches. It does not block.
    virtual std::uint64_t memory_bytes() const { return 0; }
    /// Any thread may call it.
    virtual StoreHealth health() const { return {}; }
    /// Drops the damaged parts of all tables and keeps the rest. Afterwards read() omits the lost
    /// messages. `done` is called once, on any thread.
    virtual void repair(std::function<void(Result<void>)> done) {
        std::exchange(done, nullptr)({});
    }

    /// From here on nothing waits until a full disk has room. Before close(), if the core's thread has to end first. Any thread.
    virtual void begin_close() {}
    /// Waits until everything appended is durable, stops the threads. No event after it returns.
    virtual Result<void> close() = 0;
};

}  // namespace lvt::storage
