// The 64-bit FNV-1a hash, which gives the same result on every machine and in every version.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>

namespace lvt {

inline constexpr std::uint64_t kFnvStart = 0xcbf29ce484222325;

/// Continues `hash` with the bytes. A CRC cannot replace this to tell messages apart, because it is
/// the same for all records of one length that end with their own CRC.
constexpr std::uint64_t fnv1a(std::uint64_t hash, ByteView bytes) {
    for (const char c : bytes) hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3;
    return hash;
}

}  // namespace lvt
