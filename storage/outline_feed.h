// OutlineFeed passes the outlines of new commits from the journal's thread to the store's reader,
// which then need not read those commits to index them.
#pragma once

#include "storage/commit_outline.h"

#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace lvt::storage {

/// Any thread may use it.
class OutlineFeed {
public:
    /// Until this is called, the feed ignores commits and costs nothing. Returns true once.
    bool start() { return !is_started_.exchange(true); }

    /// Returns true if enough outlines wait that the reader should take them. A malformed commit is
    /// left out, so the reader finds it on the disk and reports it.
    bool add(const PlacedCommit& commit) {
        if (!is_started_.load(std::memory_order_relaxed)) return false;
        Result<CommitOutline> outline = outline_of(commit);
        if (outline.has_error()) return false;
        const std::lock_guard lock(mutex_);
        items_ += 1 + outline->runs.size() + outline->pieces.size();
        outlines_.push_back(std::move(*outline));
        return items_ >= kItemsMax;
    }

    std::vector<CommitOutline> take() {
        const std::lock_guard lock(mutex_);
        items_ = 0;
        return std::exchange(outlines_, {});
    }

private:
    static constexpr std::size_t kItemsMax = 4096;

    std::atomic<bool> is_started_{false};
    std::mutex mutex_;
    // mutex_ guards the rest.
    std::vector<CommitOutline> outlines_;
    std::size_t items_ = 0;
};

}  // namespace lvt::storage
