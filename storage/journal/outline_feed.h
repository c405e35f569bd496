// OutlineFeed passes the outlines of new commits from the journal's thread to the store's reader,
// which then need not read those commits to index them.
#pragma once

#include "storage/journal/commit_outline.h"

#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace lvt::storage {

/// Any thread may use it.
class OutlineFeed {
public:
    /// `on_full` is called when enough outlines wait that the reader should take them.
    explicit OutlineFeed(std::function<void()> on_full) : on_full_(std::move(on_full)) {}

    /// The feed makes no outlines until this is called. It returns true the first time.
    bool start() { return !is_started_.exchange(true); }
    /// Outlines a commit that is being written, as a PayloadChecksum.
    std::uint32_t add(std::uint32_t crc, const PlacedCommit& commit);
    /// Removes and returns the outlines up to this commit.
    std::vector<CommitOutline> take(Lsn last);

private:
    const std::function<void()> on_full_;
    std::atomic<bool> is_started_{false};
    std::mutex mutex_;
    // mutex_ guards the rest.
    std::vector<CommitOutline> outlines_;
    /// This counts the commits, runs and pieces that were added since the last take().
    std::size_t items_ = 0;
};

}  // namespace lvt::storage
