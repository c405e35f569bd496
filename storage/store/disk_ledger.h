// DiskLedger knows how much of the volume is not promised yet. Two things are promised:
//
// - The working area: the ballast at its largest size, and one segment. It lets the journal, a
//   retirement, the rewrite of a table and a start go on when nothing else is left.
// - A place in the tables for each commit that is not retired. The commit's segment counts as
//   free, because the retirement gives it back.
//
// If another program or a quota breaks a promise, the ledger releases the ballast, or waits.
#pragma once

#include "storage/store/ballast.h"
#include "storage/store/store_context.h"

#include <deque>

namespace lvt::storage {

/// A thread that waits for space tries again this often.
inline constexpr Milliseconds kFullDiskInterval{1000};

/// Any thread may use it.
class DiskLedger {
public:
    using Operation = std::function<Result<void>()>;

    /// `on_released` is called after some of the ballast was released.
    DiskLedger(StoreContext& store, Ballast& ballast, std::function<void()> on_released)
        : store_(store), ballast_(ballast), on_released_(std::move(on_released)) {}

    /// Reserves space for a commit until it is retired. Commits must come in order.
    void reserve(Lsn lsn, std::uint64_t bytes);
    void on_retired(Lsn last);
    /// Returns what is reserved for the commits that are not retired, up to about `last`.
    std::uint64_t reserved_bytes(Lsn last = Lsn{UINT64_MAX}) const;
    /// Returns the sum of all reservations of commits since the start.
    std::uint64_t total_bytes() const;
    void reserve_page(std::uint64_t bytes) { page_bytes_ += bytes; }
    void on_pages_settled(std::uint64_t bytes) { page_bytes_ -= bytes; }
    /// `journal_bytes` is the size of the segments in use. Returns nothing if the volume has no size.
    std::optional<std::uint64_t> unreserved_bytes(std::uint64_t journal_bytes) const;
    /// Returns true if a retirement can write this much without a wait. One that frees a segment
    /// may borrow half of the ballast, as long as the volume has all that is promised.
    bool can_write(std::uint64_t bytes, bool frees_segment, std::uint64_t journal_bytes) const;

    bool journal_waits() const { return journal_waits_; }
    /// Returns whether the journal should try again. It may have all of the ballast, because
    /// nothing frees space unless acks are written.
    bool make_room_for_journal();
    void on_journal_written() { journal_waits_.store(false, std::memory_order_relaxed); }
    void make_room_for_chunks();
    /// Returns when `try_again` succeeds, or with false when the store stops.
    bool wait_for_room(const std::string& refusal, const std::function<bool()>& try_again);
    /// See Ballast::give().
    bool release(std::uint64_t bytes, std::uint64_t rest);
    /// Runs a step of the start, for which it removes old pages or lends the ballast.
    Result<void> with_room(const Operation& operation);
    /// Repeats the operation until it succeeds, or fails for another reason than a full disk.
    Result<void> insist(const Operation& operation);

private:
    using Phase = StoreContext::Phase;
    /// Neighbouring commits share one.
    struct Reservation {
        Lsn last;
        std::uint64_t bytes = 0;
    };

    std::uint64_t promised_bytes() const;

    StoreContext& store_;
    Ballast& ballast_;
    std::function<void()> on_released_;
    std::atomic<bool> journal_waits_{false};
    /// This many threads wait for space for chunks.
    std::atomic<int> chunks_wait_{0};
    /// These bytes of pages are not written yet.
    std::atomic<std::uint64_t> page_bytes_{0};

    /// It guards the rest.
    mutable std::mutex mutex_;
    std::deque<Reservation> reservations_;
    std::uint64_t reserved_bytes_ = 0;
    std::uint64_t total_bytes_ = 0;
};

}  // namespace lvt::storage
