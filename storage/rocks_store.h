// The real DurableStore: a journal, and RocksDB for what outlives its segments.
//
// DIR/lock      held while a broker uses the directory
// DIR/FORMAT    version of everything below
// DIR/journal/  segments
// DIR/store/    RocksDB; made when the first segment is retired, so an empty start does not wait for it
// DIR/scratch   pages out of memory; what an earlier process left of it is removed
// DIR/ballast   space to fall back on when the disk is full
// DIR/last-commit  how far the journal has been durable (end_mark.h)
// DIR/spare-inodes/  empty files that are removed when a start finds no free inodes
//
// A new file must also be added to owned_entries.cc.
#pragma once

#include "storage/ballast.h"
#include "storage/cold_reader.h"
#include "storage/journal.h"
#include "storage/large_commits.h"
#include "storage/outline_feed.h"
#include "storage/scratch.h"
#include "storage/store_checker.h"
#include "storage/store_options.h"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <set>
#include <thread>

namespace lvt::storage {

class RocksStore final : public DurableStore {
public:
    /// `fs` and `log` must outlive it. `rocks_files` is what RocksDB works on where that is not the machine's file system.
    RocksStore(
        Fs& fs, StoreOptions options, LogSink& log,
        std::shared_ptr<rocksdb::FileSystem> rocks_files = nullptr);
    ~RocksStore() override;

    Result<Lsn> recover(RecoveryVisitor& visitor) override;
    Result<void> start(StoreEvents events) override;
    void copy_to(CopyRequest request) override;
    void end_copy(std::optional<Lsn> whole_up_to) override;
    void append(Lsn lsn, Draft record) override;
    void read(const ColdRead& read) override;
    void follow_journal() override;
    void provide_snapshot(StateSnapshot snapshot) override;
    void reclaim(QueueUid queue, Seq floor) override;
    void write_page(PageId id, Draft bytes) override { scratch_.write(id, std::move(bytes)); }
    void take_page(PageId id) override { scratch_.take(id); }
    void drop_page(PageId id) override { scratch_.drop(id); }
    bool is_full() const override;
    bool release_reserve() override;
    void free_space() override;
    std::uint64_t memory_bytes() const override;
    StoreHealth health() const override;
    void repair(std::function<void(Result<void>)> done) override {
        checker_.repair(std::move(done));
    }
    void begin_close() override;
    Result<void> close() override;

    // Any thread.

    /// Retires all of the journal up to now, whatever its budget.
    void retire_early();
    std::uint64_t journal_bytes() { return journal_.log().bytes(); }
    /// On the disk, without the journal; 0 before anything was retired.
    std::uint64_t cold_bytes();

private:
    using Lock = std::unique_lock<std::mutex>;
    struct Reclaim {
        Seq floor = 0;
        /// Durable before it may be acted on.
        Lsn after;
        bool deleted = false;
    };

    Result<void> open_directory();
    Result<void> open_cold(bool tolerates_damage = false);
    Result<std::optional<StateSnapshot>> load_cold();
    Result<void> load_queues(StateSnapshot& snapshot);
    Result<Lsn> replay(RecoveryVisitor& visitor);
    JournalReader::Sources sources();

    void on_durable(Lsn lsn);
    void fatal(Error error);
    bool is_stopping() const;
    bool make_room_for_journal();
    void make_room_for_chunks();
    bool wait_for_room(const std::string& refusal, const std::function<bool()>& try_again);
    bool release_ballast(std::uint64_t bytes, std::uint64_t rest);
    Result<void> with_room(const std::function<Result<void>()>& operation);
    std::thread guarded(const char* name, Result<void> (RocksStore::*body)());

    Result<void> run_retirer();
    /// The retirement begins when `last` is durable.
    void retire_up_to(Lsn last);
    bool copy_is_due() const;
    void copy(Lock& lock);
    /// Returns the argument of end_copy().
    Result<Lsn> await_end_of_copy();
    std::optional<Lsn> next_target() const;
    bool can_retire() const;
    Result<void> retire(Lsn target, const StateSnapshot& snapshot);
    Result<void> write_chunks(Lsn target, const StateSnapshot& snapshot);
    /// Returns the highest seq of the queue that was ever retired, or 0.
    Seq highest_retired(QueueUid queue) const;
    std::shared_ptr<const LiveIndex> publish_live(const StateSnapshot& snapshot);
    Result<void> forget_gone();
    Result<void> insist(const std::function<Result<void>()>& operation);
    bool compaction_fits(std::uint64_t cold_bytes);

    // rocks_store_damage.cc
    /// Writes RocksDB's file CURRENT again if it is damaged and only one manifest can be meant.
    Result<void> repair_current();
    Result<void> open_or_repair_cold();
    void start_checker();
    /// See StoreChecker::Parts::read_journal.
    Result<std::optional<Lsn>> read_some(Lsn after);
    void note_damage(const Error& error);

    Result<void> run_reader();
    void wake_reader_to_follow();
    /// Brings the index of the journal up to date. Requires recovered_mutex_.
    Result<void> follow();
    Result<ColdBatch> find(const ColdRead& read);
    Result<ColdBatch> find_recovered(const ColdRead& read);
    std::shared_ptr<const LiveIndex> live() const;

    Result<void> run_reclaimer();
    std::map<QueueUid, Reclaim> ready_reclaims();
    void publish_floors(const std::map<QueueUid, Reclaim>& ready);
    /// Frees the space of settled messages, and asks for another sweep if this one is incomplete.
    Result<void> sweep(bool is_thorough);
    /// Passes the deleted queues that have no chunks left to forget_gone().
    Result<void> find_gone();

    Fs& fs_;
    StoreOptions options_;
    LogSink& log_;
    std::shared_ptr<rocksdb::FileSystem> rocks_files_;
    StoreEvents events_;
    std::unique_ptr<FileLock> directory_lock_;
    Ballast ballast_;
    /// The journal waits for room on the disk; so many threads do that write chunks.
    std::atomic<bool> journal_waits_{false};
    std::atomic<int> chunks_wait_{0};
    std::atomic<std::uint64_t> appended_{0};
    /// Damage has been found. Automatic compactions would retry a damaged table forever.
    std::atomic<bool> damaged_{false};

    std::unique_ptr<ChunkDb> db_;
    /// Tells that db_ is there, to threads that did not open it.
    std::atomic<ChunkDb*> cold_{nullptr};
    LaneTable lanes_;
    LargeCommits large_commits_;
    OutlineFeed outlines_{[this] { wake_reader_to_follow(); }};
    Journal journal_;
    Scratch scratch_;
    EndMark end_mark_{fs_, options_.dir};
    StoreChecker checker_;

    /// Held while commits of the journal are read for the core, or forgotten.
    std::mutex recovered_mutex_;
    /// Commits up to this one are to be read from the journal too.
    std::atomic<std::uint64_t> followed_{0};
    /// The reader is to look through them before anybody asks. Guarded by mutex_.
    bool to_follow_ = false;
    /// What recover() found in the journal, or follow_journal() asked for, until it is retired. Guarded by recovered_mutex_.
    JournalReader recovered_{options_.journal_index_bytes};
    /// This repeats the memory of that index for other threads.
    std::atomic<std::uint64_t> index_bytes_{0};

    // The retirer's (recover()'s before it runs).
    WrittenState written_;

    /// Held while a round writes chunks, or an index with exact heights is made.
    std::mutex round_;
    /// Floors that reclaim() told and snapshots may not have yet. Guarded by round_.
    std::map<QueueUid, Seq> reclaimed_;

    /// These queues are deleted, and may still have chunks. Only the reclaimer uses this.
    std::set<QueueUid> deleted_;

    mutable std::mutex mutex_;
    // Guarded by mutex_.
    std::condition_variable retirer_wake_;
    std::condition_variable reader_wake_;
    std::condition_variable reclaimer_wake_;
    std::condition_variable closing_wake_;
    bool closing_ = false;
    bool stopping_ = false;
    bool failed_ = false;
    std::string damage_;
    /// One has found no room since the reclaimer looked.
    bool compaction_failed_ = false;
    /// Tables may have become due since the last sweep.
    bool sweep_due_ = false;
    /// The next sweep rewrites every table that has dead entries.
    bool sweep_is_thorough_ = false;
    /// free_space() needs a snapshot, because only that tells all that is settled or deleted.
    enum class SpaceSnapshot : std::uint8_t { none, needed, requested };
    SpaceSnapshot space_snapshot_ = SpaceSnapshot::none;
    /// The retirer should make the ballast larger.
    bool ballast_grows_ = false;
    Lsn applied_;
    Lsn early_;
    std::optional<Lsn> wanted_;
    std::optional<StateSnapshot> provided_;
    /// A copy that was asked for.
    struct Copy {
        CopyRequest request;
        /// Durable before it begins.
        Lsn upto;
        /// This is set by end_copy().
        std::optional<Result<Lsn>> whole_up_to;
    };
    std::optional<Copy> copy_;
    std::deque<ColdRead> reads_;
    std::map<QueueUid, Reclaim> reclaims_;
    std::vector<QueueUid> gone_;
    std::shared_ptr<const LiveIndex> live_ = std::make_shared<LiveIndex>();

    std::thread retirer_;
    std::thread reader_;
    std::thread reclaimer_;
};

}  // namespace lvt::storage
