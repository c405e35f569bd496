// These types locate commits, and parts of them, in the journal's segments.
#pragma once

#include "protocol/base/result.h"
#include "storage/crc32c.h"
#include "storage/spread.h"
#include "storage/types.h"

#include <algorithm>
#include <functional>

namespace lvt::storage {

/// Refers to the payload of a commit, and is valid only during the call that passes it.
struct PlacedCommit {
    /// Continues `crc` over the bytes [begin, end) of the payload.
    std::uint32_t checksum(
        std::uint32_t crc, std::size_t begin = 0, std::size_t end = ByteView::npos) const {
        std::size_t at = 0;
        for_each_part(own, lent, [&](ByteView part) {
            const std::size_t from = std::max(begin, at);
            if (from < std::min(end, at + part.size()))
                crc = crc32c(crc, part.substr(from - at, end - from));
            at += part.size();
        });
        return crc;
    }

    Lsn lsn;
    /// The payload begins at this offset of its segment.
    std::uint64_t offset = 0;
    /// See Spread. A commit that was read from the disk has no lent parts.
    ByteView own;
    std::span<const Lent> lent = {};
};
using CommitVisitor = std::function<Result<void>(const PlacedCommit& commit)>;
/// Must return crc32c(crc, payload). It can look at the payload in the same pass.
using PayloadChecksum = std::function<std::uint32_t(std::uint32_t crc, const PlacedCommit& commit)>;

/// Locates adjacent entries of one commit. The checksum on the disk covers the whole commit, so a
/// slice has its own, which exists only in memory.
struct JournalSlice {
    Lsn lsn;
    /// The entries begin at this offset of the commit's segment.
    std::uint64_t offset = 0;
    std::uint32_t bytes = 0;
    /// The entries are intact if crc32c(crc_before, entries) is crc_after.
    std::uint32_t crc_before = 0;
    std::uint32_t crc_after = 0;
};
using SliceVisitor = std::function<Result<void>(const SharedBytes& entries)>;

}  // namespace lvt::storage
