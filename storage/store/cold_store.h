// ColdStore has the messages and the state that have left the journal, in RocksDB.
#pragma once

#include "storage/journal/journal.h"
#include "storage/store/disk_ledger.h"
#include "storage/store/large_commits.h"
#include "storage/store/retirement.h"

namespace lvt::storage {

class ColdStore {
public:
    /// Any thread may call these.
    struct Events {
        /// The queue is deleted, and may still have chunks.
        std::function<void(QueueUid)> on_deleted;
        std::function<void()> on_compaction_failed;
    };

    ColdStore(
        StoreContext& store, DiskLedger& ledger, Journal& journal, Events events,
        std::shared_ptr<rocksdb::FileSystem> rocks_files)
        : store_(store),
          ledger_(ledger),
          journal_(journal),
          events_(std::move(events)),
          rocks_files_(std::move(rocks_files)) {}

    // These four require that no thread of the store runs.

    /// Writes RocksDB's file CURRENT again if it is damaged and only one manifest can be meant.
    Result<void> repair_current();
    Result<void> open_or_repair();
    /// Returns nothing if no retirement has been completed.
    Result<std::optional<StateSnapshot>> load();
    void close();
    /// Returns the last commit that load() found retired.
    Lsn applied_at_start() const { return applied_at_start_; }

    /// The core's thread calls it for each commit.
    void note_commit(Lsn lsn, const Draft& record) { large_commits_.note(lsn, record); }
    /// Moves the commits after `applied` up to `target` here. Only the Retirer calls it. Without
    /// any such commit, it only learns what is settled, and requires the database.
    Result<void> retire(Lsn applied, Lsn target, const StateSnapshot& snapshot);
    /// Lets the filter drop the messages below these durable floors, and updates the heights.
    void publish_floors(const std::map<QueueUid, Seq>& floors);
    /// The deleted queue has no chunks left, so the next retirement forgets it.
    void note_gone(QueueUid queue);

    /// Returns null until the first retirement creates the database.
    ChunkDb* db() const { return cold_; }
    const LaneTable& lanes() const { return lanes_; }
    LargeCommits& large_commits() { return large_commits_; }
    std::shared_ptr<const LiveIndex> live() const;
    std::uint64_t bytes() const;
    /// Lets RocksDB compact by itself if that is wanted and fits. It requires db().
    void allow_compactions(bool is_wanted = true) const {
        db()->let_compact_itself(is_wanted && compaction_fits(bytes()));
    }

private:
    /// Returns the largest number if the volume has no size.
    std::uint64_t free_bytes(bool is_thorough) const;
    Result<void> open(bool tolerates_damage = false);
    Result<void> load_queues(StateSnapshot& snapshot);
    Result<void> write_chunks(Lsn applied, Lsn target, const StateSnapshot& snapshot);
    /// Returns the highest seq of the queue that was ever retired, or 0.
    Seq highest_retired(QueueUid queue) const;
    /// Puts the index of a durable snapshot in force. `round_` is held, or no thread runs yet.
    std::shared_ptr<const LiveIndex> publish_live(const StateSnapshot& snapshot);
    void set_live(const std::shared_ptr<const LiveIndex>& live);
    Result<void> forget_gone();
    /// A compaction writes all that it keeps before it removes what it has read. Where that could
    /// fill the volume, only sweeps rewrite tables, one at a time. A compaction would also retry a
    /// damaged table forever.
    bool compaction_fits(std::uint64_t cold_bytes) const;

    StoreContext& store_;
    DiskLedger& ledger_;
    Journal& journal_;
    Events events_;
    std::shared_ptr<rocksdb::FileSystem> rocks_files_;
    std::unique_ptr<ChunkDb> db_;
    /// This shows `db_` to the threads that did not open it.
    std::atomic<ChunkDb*> cold_{nullptr};
    LaneTable lanes_;
    LargeCommits large_commits_;
    WrittenState written_;
    Lsn applied_at_start_;

    /// It is held while a retirement writes chunks, or an index with exact heights is made.
    std::mutex round_;
    /// Snapshots may not have these floors yet. `round_` guards them.
    std::map<QueueUid, Seq> reclaimed_;

    /// It guards the rest.
    mutable std::mutex mutex_;
    std::vector<QueueUid> gone_;
    std::shared_ptr<const LiveIndex> live_ = std::make_shared<LiveIndex>();
};

}  // namespace lvt::storage
