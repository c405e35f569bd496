// The journal: commits become durable in order, as many at once as have gathered while the disk was busy.
#pragma once

#include "storage/draft.h"
#include "storage/segment_log.h"
#include "storage/watchdog_timer.h"

#include <semaphore.h>

#include <atomic>
#include <mutex>
#include <thread>

namespace lvt::storage {

/// append -> one thread -> write, one fdatasync -> on_durable. No timer: what arrives while a sync runs is the next commit.
///
/// A client that waits for each of its confirms makes a small commit at a time. Two threads that wake each other for it cost more than the
/// commit, so the appender may write it itself: see has_lone_commit().
class Journal {
public:
    struct Events {
        /// All up to this one survive a crash. Ascending. On the thread that wrote the last of them.
        std::function<void(Lsn)> on_durable;
        /// Once: nothing will be durable any more. On the thread that found out.
        std::function<void(Error)> on_fatal;
        /// Whoever gives this looks at has_lone_commit() after each append(). On the journal's thread: the disk holds up
        /// write_lone_commit(). Returns when that is over.
        std::function<void()> on_held_up;
    };

    Journal(Fs& fs, SegmentLogOptions options);
    ~Journal();
    Journal(const Journal&) = delete;
    Journal& operator=(const Journal&) = delete;

    /// See SegmentLog::open. Before start().
    Result<Lsn> open(Lsn applied, const SegmentLog::Visit& visit);
    void start(Events events);

    /// `lsn` is the last one plus one. Any one thread; never waits for the disk.
    void append(Lsn lsn, Draft record);

    // The appender's thread.

    /// What was appended is little and alone, and the journal's thread was not woken for it. One of the next two is to be called soon.
    bool has_lone_commit() const { return has_lone_commit_; }
    /// Writes and syncs it here.
    void write_lone_commit();
    /// The journal's thread is to do it.
    void pass_lone_commit_on();

    /// Any thread.
    Lsn durable() const { return Lsn{durable_.load(std::memory_order_acquire)}; }
    /// Its read, recycle and any-thread parts.
    SegmentLog& log() { return log_; }
    const SegmentLog& log() const { return log_; }

    /// Waits until everything appended is durable and ends the thread. The error that went to on_fatal, if one did.
    Result<void> close();

private:
    struct Appended {
        Lsn lsn;
        Draft record;
    };
    using Commits = std::vector<Appended>;
    enum class State : std::uint8_t {
        writes,
        sleeps,
        /// It leaves lone commits to the appender, and looks now and then whether the disk holds one up.
        watches,
    };

    /// Tells on_fatal what goes wrong in it.
    void guard(const std::function<Result<void>()>& work);
    Result<void> commit_all();
    Result<void> commit(Commits& taken);
    Result<void> sync(std::span<const SegmentLog::Commit> commits);
    /// Waits for commits. False: there will be none.
    bool take(Commits& to);
    /// There is nothing to write. `looked`: it has watched for a while.
    State next_state(bool looked);
    void wait_for_bell();
    /// True where nothing has rung.
    bool watch();
    // With mutex_ held.
    /// Stands for a look. The thread's next one is two or three intervals from now.
    void put_look_off();
    /// Where the thread waits for the watchdog, it wakes.
    void look_at_once();

    SegmentLog log_;
    Events events_;
    std::thread thread_;
    std::atomic<std::uint64_t> durable_{0};
    Lsn last_;

    /// Rung where the thread waits. Not a condition variable: a lonely commit would pay one more system call for its mutex.
    sem_t bell_;
    /// While lone commits follow each other the thread waits for this instead, and each of them puts it off: a look costs a quarter of a commit.
    WatchdogTimer watchdog_;
    // The thread's.

    /// One after the other.
    int short_sleeps_ = 0;
    /// Without a new lone commit, one after the other.
    int looks_ = 0;
    std::mutex mutex_;
    /// Guarded by mutex_, as is what follows.
    Commits pending_;
    State state_ = State::writes;
    struct LoneCommits {
        /// The last commit was small: one that is left to the appender may follow.
        bool likely = false;
        bool under_way = false;
        std::uint64_t begun = 0;
        /// Those that had begun when the thread looked last.
        std::uint64_t seen = 0;
        /// So many times the thread writes itself: the disk has held one up.
        int refused = 0;
        /// The last one that the disk held up.
        std::uint64_t delayed = 0;
    } lone_;
    /// Of the watchdog, while the thread waits for it.
    std::optional<Milliseconds> look_at_;
    bool stopping_ = false;
    std::optional<Error> failed_;

    /// The appender's.
    bool has_lone_commit_ = false;
};

}  // namespace lvt::storage
