// DiskRoom keeps the store going on a full disk: it releases the ballast, or waits for space.
#pragma once

#include "storage/ballast.h"
#include "storage/store_context.h"

namespace lvt::storage {

/// A thread that waits for space tries again this often.
inline constexpr Milliseconds kFullDiskInterval{1000};

/// Any thread may use it.
class DiskRoom {
public:
    using Operation = std::function<Result<void>()>;

    /// `on_released` is called after some of the ballast was released.
    DiskRoom(StoreContext& store, Ballast& ballast, std::function<void()> on_released)
        : store_(store), ballast_(ballast), on_released_(std::move(on_released)) {}

    bool is_full() const;
    // DurableStore describes these two.
    std::uint64_t usable_bytes() const;
    std::uint64_t spare_bytes() const;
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

    StoreContext& store_;
    Ballast& ballast_;
    std::function<void()> on_released_;
    std::atomic<bool> journal_waits_{false};
    /// This many threads wait for space for chunks.
    std::atomic<int> chunks_wait_{0};
};

}  // namespace lvt::storage
