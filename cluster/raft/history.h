// Compares a leader's log with the part of a node's own log that is settled: committed, or applied
// before a restart.
//
// Raft never replaces such entries while disks keep what they have synced. But if a majority is
// restored from snapshots, it continues from an earlier point, and a node with a later snapshot
// holds a state that the group's log contradicts.
#pragma once

#include "cluster/raft/log_store.h"
#include "cluster/raft/message.h"

#include <optional>
#include <vector>

namespace lvt::cluster {

/// An index of a log, and the term of its entry.
struct LogPosition {
    LogIndex index;
    Term term;

    bool operator==(const LogPosition&) const = default;
};

/// The entries on both sides of each change of term, oldest first. A snapshot carries them, so that
/// its receiver can still tell whether its own entries are among those that the snapshot replaces.
using TermBounds = std::vector<LogPosition>;

/// Returns the most recent bounds up to `index`. `earlier` are those of the log's snapshot.
[[nodiscard]] TermBounds find_term_bounds(const LogStore& log, TermBounds earlier, LogIndex index);

/// The arguments of its functions must come from a leader whose term is not behind the log's. The
/// functions return an index at which the two histories differ, or nothing.
class SettledHistory {
public:
    /// `log` must outlive this object, and have the entry `settled` or a snapshot that ends there.
    SettledHistory(const LogStore& log, LogIndex settled)
        : log_(log), end_{settled, log.term_of(settled).value_or(Term{})} {}

    [[nodiscard]] std::optional<LogIndex> find_conflict(const AppendEntries& append) const;
    [[nodiscard]] std::optional<LogIndex> find_conflict(
        const Snapshot& snapshot, const TermBounds& bounds) const;

private:
    bool contradicts(LogPosition theirs) const;
    /// Also compares the checksum of all entries up to the position.
    bool contradicts(LogPosition theirs, std::uint32_t chain) const;

    const LogStore& log_;
    LogPosition end_;
};

}  // namespace lvt::cluster
