// Asking the processor for memory before a walk comes to it.
#pragma once

#include "protocol/base/bytes.h"

#include <cstddef>

namespace lvt {

/// Steps of a walk that it takes the memory to answer.
inline constexpr std::size_t kPrefetchAhead = 4;
inline constexpr std::size_t kCacheLineBytes = 64;

/// Where each entry tells where the next one begins, a walk would wait for the memory at every step. But neighbours mostly have the same size.
/// `rest` begins behind an entry of `entry_bytes`.
inline void prefetch_ahead(ByteView rest, std::size_t entry_bytes) {
    if (kPrefetchAhead * entry_bytes + kCacheLineBytes >= rest.size()) return;
    __builtin_prefetch(rest.data() + kPrefetchAhead * entry_bytes);
    __builtin_prefetch(rest.data() + kPrefetchAhead * entry_bytes + kCacheLineBytes);
}

}  // namespace lvt
