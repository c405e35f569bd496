// CacheChoice decides whether the journal's next segment goes through the page cache.
//
// The cache costs a page of memory and its bookkeeping for each written page, which pays off only
// if the bytes are read again. Large commits whose messages are settled soon are never read
// (LargeCommits). So a segment bypasses the cache if the previous one consisted of such commits,
// and little was read meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace lvt::storage {

class CacheChoice {
public:
    /// Only the writer's thread may call this.
    void count_written(std::uint64_t bytes, bool seldom_read) {
        written_ += bytes;
        if (!seldom_read) to_be_read_ += bytes;
    }
    /// Any thread may call this.
    void count_read(std::uint64_t bytes) { read_.fetch_add(bytes, std::memory_order_relaxed); }
    /// Returns true if the new segment should bypass the cache. Only the writer's thread calls
    /// this.
    bool begin_segment() {
        const std::uint64_t little = std::exchange(written_, 0) / kLittleShare;
        const std::uint64_t to_be_read = std::exchange(to_be_read_, 0);
        return read_.exchange(0, std::memory_order_relaxed) < little && to_be_read < little;
    }

private:
    static constexpr std::uint64_t kLittleShare = 4;

    // These count bytes since the segment began.
    std::uint64_t written_ = 0;
    std::uint64_t to_be_read_ = 0;
    std::atomic<std::uint64_t> read_{0};
};

}  // namespace lvt::storage
