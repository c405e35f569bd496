// CacheChoice: whether the journal's next segment goes through the page cache.
//
// The cache costs a page of memory and its bookkeeping for each page that is written, and pays that back only if the octets are read again. Large
// commits whose messages are settled soon are never read (LargeCommits). So a segment bypasses the cache if the one before consisted of such
// commits, and little was read meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace lvt::storage {

class CacheChoice {
public:
    /// The writer's thread.
    void count_written(std::uint64_t bytes, bool seldom_read) {
        written_ += bytes;
        if (!seldom_read) to_be_read_ += bytes;
    }
    /// Any thread.
    void count_read(std::uint64_t bytes) { read_.fetch_add(bytes, std::memory_order_relaxed); }
    /// The writer's thread, when a segment begins: true where it is to bypass the cache.
    bool begin_segment() {
        const std::uint64_t little = std::exchange(written_, 0) / kLittleShare;
        const std::uint64_t to_be_read = std::exchange(to_be_read_, 0);
        return read_.exchange(0, std::memory_order_relaxed) < little && to_be_read < little;
    }

private:
    static constexpr std::uint64_t kLittleShare = 4;

    // Octets since the segment began.
    std::uint64_t written_ = 0;
    std::uint64_t to_be_read_ = 0;
    std::atomic<std::uint64_t> read_{0};
};

}  // namespace lvt::storage
