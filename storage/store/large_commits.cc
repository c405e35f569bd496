#include "storage/store/large_commits.h"

#include <algorithm>

namespace lvt::storage {
namespace {

constexpr std::size_t kLargeCommitBytes = std::size_t{64} * 1024;
/// A commit is noted only if it is at least this many times as large as its note.
constexpr std::size_t kCommitBytesPerNoteByte = 256;

}  // namespace

bool LargeCommits::is_worth_noting(std::size_t bytes, std::size_t runs) {
    return bytes >= kLargeCommitBytes &&
           runs * sizeof(TargetRun) * kCommitBytesPerNoteByte <= bytes;
}

void LargeCommits::note(Lsn lsn, const Draft& commit) {
    if (!commit.only_for || !is_worth_noting(commit.size(), commit.only_for->size())) return;
    const std::lock_guard lock(mutex_);
    commits_.emplace(lsn, *commit.only_for);
}

template <class IsNeeded>
std::vector<LargeCommits::Range> LargeCommits::find(Range all, IsNeeded&& is_needed) const {
    std::vector<Range> needed;
    for (auto at = commits_.upper_bound(all.after); at != commits_.end() && at->first <= all.last;
         ++at) {
        const auto& [lsn, runs] = *at;
        if (is_needed(runs)) continue;
        const Lsn before{lsn.value() - 1};
        if (all.after < before) needed.push_back({all.after, before});
        all.after = lsn;
    }
    if (all.after < all.last) needed.push_back(all);
    return needed;
}

std::vector<LargeCommits::Range> LargeCommits::take_needed(Range all, const LiveIndex& live) {
    const std::lock_guard lock(mutex_);
    auto needed = find(all, [&](const auto& runs) {
        return std::ranges::any_of(runs, [&](const TargetRun& run) { return live.may_live(run); });
    });
    commits_.erase(commits_.begin(), commits_.upper_bound(all.last));
    return needed;
}

std::vector<LargeCommits::Range> LargeCommits::with_messages(Range all) {
    const std::lock_guard lock(mutex_);
    return find(all, [](const auto& runs) { return !runs.empty(); });
}

}  // namespace lvt::storage
