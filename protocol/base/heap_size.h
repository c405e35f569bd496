// Estimates what the allocator takes for a string.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>

namespace lvt {

/// Returns the memory that a Bytes with this text takes outside the object itself.
constexpr std::uint64_t heap_size(ByteView text) {
    constexpr std::size_t kInlineBytesMax = 15;
    // A block has a header of 8 bytes and a terminator, and is rounded up to 16 bytes.
    return text.size() <= kInlineBytesMax ? 0 : (text.size() + 24) / 16 * 16;
}

}  // namespace lvt
