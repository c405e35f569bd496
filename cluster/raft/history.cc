#include "cluster/raft/history.h"

#include <utility>

namespace lvt::cluster {
namespace {

constexpr std::size_t kTermBoundsMax = 256;

}  // namespace

TermBounds find_term_bounds(const LogStore& log, TermBounds earlier, LogIndex index) {
    TermBounds bounds = std::move(earlier);
    Term term = log.term_of(log.snapshot_index()).value_or(Term{});
    const Term last = log.at(index).term;
    for (LogIndex i = next(log.snapshot_index()); term < last; i = next(i)) {
        if (log.at(i).term == term) continue;
        bounds.push_back({LogIndex{i.value() - 1}, term});
        term = log.at(i).term;
        bounds.push_back({i, term});
    }
    if (bounds.size() > kTermBoundsMax) bounds.erase(bounds.begin(), bounds.end() - kTermBoundsMax);
    return bounds;
}

bool SettledHistory::contradicts(LogPosition theirs) const {
    // Terms never decrease along a log.
    if (theirs.index > end_.index) return theirs.term < end_.term;
    if (const std::optional<Term> own = log_.term_of(theirs.index)) return *own != theirs.term;
    return theirs.term > log_.snapshot()->term;
}

bool SettledHistory::contradicts(LogPosition theirs, std::uint32_t chain) const {
    // Logs that have one entry in common are equal up to it.
    if (log_.term_of(theirs.index) == theirs.term) return log_.chain_of(theirs.index) != chain;
    return contradicts(theirs);
}

std::optional<LogIndex> SettledHistory::find_conflict(const AppendEntries& append) const {
    LogIndex index = append.previous;
    if (contradicts({index, append.previous_term}, append.chain)) return index;
    for (const Entry& entry : append.entries) {
        index = next(index);
        if (index > end_.index) break;
        if (contradicts({index, entry.term})) return index;
    }
    return std::nullopt;
}

std::optional<LogIndex> SettledHistory::find_conflict(
    const Snapshot& snapshot, const TermBounds& bounds) const {
    for (const LogPosition& bound : bounds)
        if (contradicts(bound)) return bound.index;
    if (contradicts({snapshot.index, snapshot.term}, snapshot.chain)) return snapshot.index;
    return std::nullopt;
}

}  // namespace lvt::cluster
