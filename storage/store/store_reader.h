// The StoreReader reads messages back from the journal and from chunks, on its own thread.
#pragma once

#include "storage/journal/journal_reader.h"
#include "storage/journal/outline_feed.h"
#include "storage/store/cold_reader.h"
#include "storage/store/cold_store.h"

#include <deque>

namespace lvt::storage {

/// Any thread may call it.
class StoreReader {
public:
    /// `on_too_slow` asks for the retirement of the whole journal.
    StoreReader(
        StoreContext& store, Journal& journal, ColdStore& cold, std::function<void()> on_too_slow)
        : store_(store), journal_(journal), cold_(cold), on_too_slow_(std::move(on_too_slow)) {}

    /// Indexes the commits after `retired`, and shows their messages to the visitor.
    Result<void> recover(Lsn retired, Lsn last, RecoveryVisitor& visitor);
    void start();
    void join() {
        thread_.join();
        cold_reader_.close_cursors();
    }

    /// These two implement those of DurableStore.
    void read(const ColdRead& read);
    void follow_journal();
    /// The journal adds the outline of each commit here.
    OutlineFeed& outlines() { return outlines_; }
    /// When it returns, the commits up to `retired` are not read from the journal any more.
    void forget(Lsn retired);
    /// See JournalIndex::live_bytes(). The result is 0 unless the journal is being indexed.
    Result<std::uint64_t> live_bytes(const LiveIndex& live);
    /// See StoreChecker::Parts::read_journal.
    Result<std::optional<Lsn>> read_some(Lsn after);
    std::uint64_t memory_bytes() const { return index_bytes_; }

private:
    Result<void> run();
    JournalReader::Sources sources();
    void wake_to_follow();
    /// Brings the index of the journal up to date. It requires `recovered_mutex_`.
    Result<void> follow();
    /// Reads the journal first, because what that has lost is in chunks by then.
    Result<ColdBatch> find(const ColdRead& read);
    Result<ColdBatch> find_recovered(const ColdRead& read);

    StoreContext& store_;
    Journal& journal_;
    ColdStore& cold_;
    std::function<void()> on_too_slow_;
    OutlineFeed outlines_{[this] { wake_to_follow(); }};
    /// The commits up to this one must be indexed.
    std::atomic<std::uint64_t> followed_{0};
    /// This repeats the memory of the index for other threads.
    std::atomic<std::uint64_t> index_bytes_{0};

    /// Only the thread uses it.
    ColdReader cold_reader_;

    /// It guards the next two, and is held while commits are read.
    std::mutex recovered_mutex_;
    JournalReader recovered_{store_.options.journal_index_bytes};
    Lsn retired_;

    /// Its mutex guards the rest.
    StoreThread thread_;
    bool to_follow_ = false;
    std::deque<ColdRead> reads_;
};

}  // namespace lvt::storage
