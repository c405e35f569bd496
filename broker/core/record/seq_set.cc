#include "broker/core/record/seq_set.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {

using storage::Seq;
using storage::SeqRun;

std::vector<SeqRun> joined_runs(std::vector<SeqRun> runs) {
    if (runs.size() < 2) return runs;
    std::ranges::sort(runs, {}, &SeqRun::first);
    auto last = runs.begin();
    for (const SeqRun& run : runs) {
        if (run.first <= last->end())
            last->count = std::max(last->end(), run.end()) - last->first;
        else
            *++last = run;
    }
    runs.erase(std::next(last), runs.end());
    return runs;
}

std::uint64_t SeqSet::insert_run(SeqRun run) {
    Seq first = std::max(run.first, floor_);
    Seq end = run.end();
    if (first >= end) return 0;
    std::uint64_t added = end - first;
    auto at = runs_.upper_bound(first);
    if (at != runs_.begin() && std::prev(at)->second >= first) --at;
    while (at != runs_.end() && at->first <= end) {
        const Seq overlap_first = std::max(at->first, std::max(run.first, floor_));
        const Seq overlap_end = std::min(at->second, run.end());
        if (overlap_first < overlap_end) added -= overlap_end - overlap_first;
        first = std::min(first, at->first);
        end = std::max(end, at->second);
        // A run that begins the joined one keeps its place in the tree.
        at = at->first == first ? std::next(at) : runs_.erase(at);
    }
    if (first == floor_)
        floor_ = end;
    else
        runs_.insert_or_assign(at, first, end);
    return added;
}

std::vector<SeqRun> SeqSet::missing(SeqRun run) const {
    std::vector<SeqRun> out;
    Seq at = std::max(run.first, floor_);
    auto next = runs_.upper_bound(at);
    if (next != runs_.begin()) at = std::max(at, std::prev(next)->second);
    while (at < run.end()) {
        const Seq end = next == runs_.end() ? run.end() : std::min(run.end(), next->first);
        if (at < end) out.push_back({at, end - at});
        if (next == runs_.end()) break;
        at = (next++)->second;
    }
    return out;
}

std::uint64_t SeqSet::erase_run(SeqRun run) {
    if (run.count == 0) return 0;
    std::uint64_t erased = 0;
    if (run.first < floor_) {
        const Seq floor = std::exchange(floor_, run.first);
        erased += std::min(floor, run.end()) - run.first;
        if (run.end() < floor) runs_.emplace(run.end(), floor);
    }
    auto at = runs_.upper_bound(run.first);
    if (at != runs_.begin() && std::prev(at)->second > run.first) --at;
    while (at != runs_.end() && at->first < run.end()) {
        const auto [first, end] = *at;
        at = runs_.erase(at);
        erased += std::min(end, run.end()) - std::max(first, run.first);
        if (first < run.first) runs_.emplace(first, run.first);
        if (run.end() < end) runs_.emplace(run.end(), end);
    }
    return erased;
}

void SeqSet::raise_floor(Seq floor) {
    if (floor <= floor_) return;
    floor_ = floor;
    while (!runs_.empty() && runs_.begin()->second <= floor_) runs_.erase(runs_.begin());
    absorb_into_floor();
}

void SeqSet::absorb_into_floor() {
    if (runs_.empty() || runs_.begin()->first > floor_) return;
    floor_ = std::max(floor_, runs_.begin()->second);
    runs_.erase(runs_.begin());
}

std::uint64_t SeqSet::size() const {
    std::uint64_t size = floor_ - 1;
    for (const auto& [first, end] : runs_) size += end - first;
    return size;
}

std::vector<SeqRun> SeqSet::runs() const {
    std::vector<SeqRun> out;
    out.reserve(runs_.size());
    for (const auto& [first, end] : runs_) out.push_back({first, end - first});
    return out;
}

std::vector<SeqRun> SeqSet::all_runs() const {
    std::vector<SeqRun> out = runs();
    if (floor_ > 1) out.insert(out.begin(), SeqRun{1, floor_ - 1});
    return out;
}

}  // namespace lvt::broker
