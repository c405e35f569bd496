// StoreChecker is the store's thread for integrity. It advances the EndMark, verifies data that is
// not otherwise read, and repairs damaged tables on request.
#pragma once

#include "protocol/base/clock.h"
#include "storage/journal/end_mark.h"
#include "storage/rocksdb/chunk_db.h"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace lvt::storage {

class StoreChecker {
public:
    using Done = std::function<void(Result<void>)>;

    /// The functions are called on the checker's thread.
    struct Parts {
        /// It is null if the store keeps no mark.
        EndMark* mark = nullptr;
        /// This is the time between two verifications, and 0 disables them.
        Milliseconds interval{0};
        /// The first verification begins at once.
        bool verifies_at_start = false;
        /// Returns null before anything has been retired.
        std::function<ChunkDb*()> tables;
        /// Reads a few megabytes of the journal after the commit. Returns the last commit that it
        /// has read, or nothing at the end. The function may be empty.
        std::function<Result<std::optional<Lsn>>(Lsn after)> read_journal;
        std::function<Result<void>()> repair;
        std::function<void(const Error&)> on_damage;
    };

    StoreChecker() = default;
    ~StoreChecker() { stop(); }
    StoreChecker(const StoreChecker&) = delete;
    StoreChecker& operator=(const StoreChecker&) = delete;

    void start(Parts parts);
    /// Writes the mark for the last time, and fails the repairs that have not begun.
    void stop();

    // Any thread may call these.

    void on_durable(Lsn lsn);
    void repair(Done done);

private:
    void run();
    bool is_mark_behind() const;
    /// Verifies one table or one part of the journal. Returns the time until the next step.
    Milliseconds verify_next();
    Result<void> verify_table(const Path& table) const;

    Parts parts_;
    std::atomic<std::uint64_t> durable_{0};
    /// The thread has no timer for the mark, so the next commit has to wake it.
    std::atomic<bool> awaits_commit_{false};

    /// Holds what is left of the verification in progress.
    struct Pass {
        std::vector<Path> tables;
        std::optional<Lsn> journal_after;
    };
    std::optional<Pass> pass_;

    std::mutex mutex_;
    // mutex_ guards the following members.
    std::condition_variable wake_;
    std::deque<Done> repairs_;
    bool stopping_ = false;

    std::thread thread_;
};

}  // namespace lvt::storage
