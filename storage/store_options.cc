#include "storage/store_options.h"

#include <algorithm>

namespace lvt::storage {

StoreOptions budgets_for(std::uint64_t volume_bytes, std::uint64_t memory_bytes) {
    constexpr std::uint64_t kMegabyte = 1024 * 1024;
    StoreOptions options;
    options.journal_bytes_max =
        std::clamp(std::min(volume_bytes / 8, memory_bytes / 4), 64 * kMegabyte, 512 * kMegabyte);
    options.segment_bytes = std::min(options.journal_bytes_max / 8, kSegmentBytesMax);
    options.memtable_bytes = std::min(32 * kMegabyte, memory_bytes / 8);
    options.cache_bytes = std::min(64 * kMegabyte, memory_bytes / 16);
    // This suffices for a full journal in which queues alternate with messages of 1 KB.
    options.journal_index_bytes = options.journal_bytes_max / 32;
    // It covers the next segment, the retirement of another one, and the rewrite of a table.
    options.ballast_bytes = std::min(volume_bytes / 8, 2 * options.segment_bytes + 16 * kMegabyte);
    return options;
}

}  // namespace lvt::storage
