// Prefetches memory during a scan of variable-sized entries.
#pragma once

#include "protocol/base/bytes.h"

#include <cstddef>

namespace lvt {

/// A prefetch takes about as long as this many steps of a scan.
inline constexpr std::size_t kPrefetchAhead = 4;
inline constexpr std::size_t kCacheLineBytes = 64;

/// If each entry gives the start of the next, a scan waits for memory at every step. This guesses
/// that the next entries have the same size. `rest` begins after an entry of `entry_bytes`.
inline void prefetch_ahead(ByteView rest, std::size_t entry_bytes) {
    if (kPrefetchAhead * entry_bytes + kCacheLineBytes >= rest.size()) return;
    __builtin_prefetch(rest.data() + kPrefetchAhead * entry_bytes);
    __builtin_prefetch(rest.data() + kPrefetchAhead * entry_bytes + kCacheLineBytes);
}

}  // namespace lvt
