#include "storage/journal/outline_feed.h"

#include <algorithm>
#include <iterator>

namespace lvt::storage {
namespace {

constexpr std::size_t kFeedItemsMax = 4096;

}  // namespace

std::uint32_t OutlineFeed::add(std::uint32_t crc, const PlacedCommit& commit) {
    if (!is_started_) return commit.checksum(crc);
    Result<CommitOutline> outline = outline_of(commit, crc);
    // The reader finds a malformed commit on the disk, and reports it.
    if (outline.has_error()) return commit.checksum(crc);
    std::unique_lock lock(mutex_);
    items_ += 1 + outline->runs.size() + outline->pieces.size();
    crc = *outlines_.emplace_back(std::move(*outline)).crc;
    const bool is_full = items_ >= kFeedItemsMax;
    lock.unlock();
    if (is_full) on_full_();
    return crc;
}

std::vector<CommitOutline> OutlineFeed::take(Lsn last) {
    const std::lock_guard lock(mutex_);
    std::vector<CommitOutline> taken = std::exchange(outlines_, {});
    const auto later = std::ranges::upper_bound(taken, last, {}, &CommitOutline::lsn);
    std::move(later, taken.end(), std::back_inserter(outlines_));
    taken.erase(later, taken.end());
    items_ = 0;
    return taken;
}

}  // namespace lvt::storage
