// These types locate commits, and parts of them, in the journal's segments.
#pragma once

#include "protocol/base/result.h"
#include "storage/spread.h"
#include "storage/types.h"

#include <functional>

namespace lvt::storage {

/// Refers to the payload of a commit, and is valid only during the call that passes it.
struct PlacedCommit {
    Lsn lsn;
    /// The payload begins at this offset of its segment.
    std::uint64_t offset = 0;
    /// See Spread. A commit that was read from the disk has no lent parts.
    ByteView own;
    std::span<const Lent> lent = {};
};
using CommitVisitor = std::function<Result<void>(const PlacedCommit& commit)>;

/// Locates adjacent entries of one commit. The checksum on the disk covers the whole commit, so a
/// slice has its own, which exists only in memory.
struct JournalSlice {
    Lsn lsn;
    /// The entries begin at this offset of the commit's segment.
    std::uint64_t offset = 0;
    std::uint32_t bytes = 0;
    std::uint32_t crc = 0;
};
using SliceVisitor = std::function<Result<void>(const SharedBytes& entries)>;

}  // namespace lvt::storage
