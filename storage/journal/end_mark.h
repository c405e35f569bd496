// EndMark records in DIR/last-commit how far the journal has been durable. A journal whose end was
// cut off, deleted or rolled back looks intact by itself, and only this file reveals the loss.
//
//   u8 version (1) | u64 lsn | u32 crc32c of the bytes before it
//
// The file is overwritten in place and is not synced. It may therefore be older than the journal,
// unreadable or missing, and then it proves nothing.
#pragma once

#include "storage/fs.h"
#include "storage/types.h"

#include <memory>
#include <utility>

namespace lvt::storage {

/// Only one thread at a time may use it.
class EndMark {
public:
    static constexpr const char* kName = "last-commit";

    /// `fs` must outlive it.
    EndMark(Fs& fs, Path directory) : fs_(fs), directory_(std::move(directory)) {}

    /// Returns `corrupt` if a commit after `last` has been durable, unless the operator has created
    /// a file journal/without-A-B that covers the loss. A bad block after `last` may hide such a
    /// commit. It writes nothing.
    [[nodiscard]] Result<void> check(Lsn last, bool is_at_bad_block);
    /// Records `last`, which has passed check() and is durable, and uses up the permission.
    [[nodiscard]] Result<void> restart_at(Lsn last);
    /// Records that `durable` is durable. A failure only leaves the mark behind the journal.
    void advance(Lsn durable);
    Lsn value() const { return value_; }

private:
    Lsn load();
    /// Returns the permission file that covers the commits, or an empty path.
    Path find_permission(Lsn first, Lsn last) const;
    Result<void> write();

    Fs& fs_;
    const Path directory_;
    std::unique_ptr<File> file_;
    Lsn value_;
    Path permission_;
};

}  // namespace lvt::storage
