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

#include "storage/scratch/scratch.h"
#include "storage/store/reclaimer.h"
#include "storage/store/retirer.h"
#include "storage/store/store_checker.h"
#include "storage/store/store_copier.h"
#include "storage/store/store_reader.h"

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
    void copy_to(CopyRequest request) override { copier_.copy_to(std::move(request), appended()); }
    void end_copy(std::optional<Lsn> whole_up_to) override { copier_.end_copy(whole_up_to); }
    void append(Lsn lsn, Draft record) override;
    void read(const ColdRead& read) override;
    void follow_journal() override { reader_.follow_journal(); }
    void provide_snapshot(StateSnapshot snapshot) override {
        retirer_.provide_snapshot(std::move(snapshot));
    }
    void reclaim(QueueUid queue, Seq floor) override;
    void write_page(PageId id, Draft bytes) override;
    void take_page(PageId id) override { scratch_.take(id); }
    void drop_page(PageId id) override { scratch_.drop(id); }
    std::optional<std::uint64_t> check_space(std::uint64_t wanted_bytes) override;
    bool release_reserve() override;
    std::uint64_t memory_bytes() const override;
    StoreHealth health() const override {
        return {appended(), journal_.durable(), store_.damage()};
    }
    void repair(std::function<void(Result<void>)> done) override {
        checker_.repair(std::move(done));
    }
    void begin_close() override { store_.enter(StoreContext::Phase::closing); }
    Result<void> close() override;

    // Any thread.

    /// Retires all of the journal up to now, whatever its budget.
    void retire_early() { retirer_.retire_up_to(appended()); }
    std::uint64_t journal_bytes() { return journal_.log().bytes(); }
    /// On the disk, without the journal; 0 before anything was retired.
    std::uint64_t cold_bytes() const { return cold_.bytes(); }

private:
    Result<void> open_directory();
    Result<Lsn> replay(RecoveryVisitor& visitor);
    void start_checker();
    void on_durable(Lsn lsn);
    void on_retired(Lsn target, bool is_thorough);
    Lsn appended() const { return Lsn{appended_.load(std::memory_order_relaxed)}; }

    StoreContext store_;
    std::unique_ptr<FileLock> directory_lock_;
    std::atomic<std::uint64_t> appended_{0};
    Ballast ballast_;
    DiskLedger ledger_{store_, ballast_, [this] { retirer_.on_ballast_used(); }};
    Journal journal_;
    ColdStore cold_;
    StoreReader reader_{
        store_, journal_, cold_, [this] { retirer_.retire_up_to(journal_.durable()); }};
    Retirer retirer_{
        store_,
        ballast_,
        ledger_,
        journal_,
        cold_,
        reader_,
        std::bind_front(&RocksStore::on_retired, this)};
    StoreCopier copier_{store_, ledger_, journal_, cold_, retirer_};
    Reclaimer reclaimer_{store_, journal_, cold_};
    Scratch scratch_;
    EndMark end_mark_{store_.fs, store_.options.dir};
    StoreChecker checker_;
};

}  // namespace lvt::storage
