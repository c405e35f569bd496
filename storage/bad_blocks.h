// This file decides what a failed read means: a block that stays unreadable is damaged.
//
// A bad sector arrives as EIO, and so does a flipped bit on a file system with checksums. Such a
// block is given wrong bytes, so that every reader handles both kinds of damage in the same way.
#pragma once

#include "storage/fs.h"

#include <functional>
#include <span>

namespace lvt::storage {

/// A bad block reads as this byte. It is not zero, because zeros pass for space that was never
/// written, and it is small, so that RocksDB's manifest appears damaged rather than truncated.
inline constexpr char kBadBlockFiller = '\1';

/// Returns true if this errno of a read or a write may come from a bad block.
[[nodiscard]] bool suggests_bad_block(int error);

/// Reads the block at an aligned offset into an aligned buffer, and returns 0 or an errno.
using BlockReader = std::function<int(std::uint64_t offset, char* block)>;

/// Repeats a failed read block by block, for about 0.3 s. It returns `corrupt` if a block keeps
/// failing. `to` then has kBadBlockFiller for each such block, and the bytes of all others.
[[nodiscard]] Result<void> reread_blocks(
    const Path& path, std::uint64_t offset, std::span<char> to, const BlockReader& read_block);

using DamageObserver = std::function<void(const Error&)>;

/// Works like File::read(), but accepts the filler of bad blocks. The caller must verify checksums.
[[nodiscard]] Result<std::size_t> read_past_damage(
    File& file, std::uint64_t offset, std::span<char> to, const DamageObserver& on_damage = {});

}  // namespace lvt::storage
