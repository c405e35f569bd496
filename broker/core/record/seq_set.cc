#include "broker/core/record/seq_set.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <utility>

namespace lvt::broker {

using storage::Seq;
using storage::SeqRun;

constexpr Seq kHighestSeq = std::numeric_limits<Seq>::max();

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

Seq SeqSet::find(Seq from, bool value) const {
    std::uint64_t word = from / kWordSeqs;
    auto after = words_.upper_bound(word);
    Bits mask = ~Bits{0} << from % kWordSeqs;
    for (; word <= kHighestSeq / kWordSeqs; mask = ~Bits{0}) {
        const Bits wanted = value ? bits_before(after) : ~bits_before(after);
        if (const Bits found = wanted & mask)
            return word * kWordSeqs + static_cast<unsigned>(std::countr_zero(found));
        if (after == words_.end()) break;
        word = wanted == 0 ? after->first : word + 1;
        if (word == after->first) ++after;
    }
    return kHighestSeq;
}

std::uint64_t SeqSet::assign_words(std::uint64_t first, std::uint64_t end, Bits mask, bool value) {
    const auto split = [this](Words::iterator at, std::uint64_t word) {
        if (at != words_.end() && at->first <= word) return at;
        return words_.emplace_hint(at, word, bits_before(at));
    };
    const auto join = [this](Words::iterator at) {
        if (at->second == bits_before(at)) words_.erase(at);
    };
    std::uint64_t changed = 0;
    auto at = split(words_.lower_bound(first), first);
    while (at->first < end) {
        const auto next = split(std::next(at), end);
        const Bits flipped = mask & (value ? ~at->second : at->second);
        changed += static_cast<unsigned>(std::popcount(flipped)) * (next->first - at->first);
        at->second ^= flipped;
        join(std::exchange(at, next));
    }
    join(at);
    return changed;
}

std::uint64_t SeqSet::assign(Seq first, Seq end, bool value) {
    std::uint64_t changed = 0;
    while (first < end && (value || !words_.empty())) {
        const std::uint64_t word = first / kWordSeqs;
        const std::uint64_t offset = first % kWordSeqs;
        const std::uint64_t bits = std::min(end - first, kWordSeqs - offset);
        const std::uint64_t words = bits == kWordSeqs ? (end - first) / kWordSeqs : 1;
        const Bits mask = ~Bits{0} >> (kWordSeqs - bits) << offset;
        changed += assign_words(word, word + words, mask, value);
        first += words * bits;
    }
    return changed;
}

std::uint64_t SeqSet::insert_run(SeqRun run) {
    if (run.first > floor_) return assign(run.first, run.end(), true);
    if (run.end() <= floor_) return 0;
    const Seq floor = words_.empty() ? run.end() : find(run.end(), false);
    const Seq before = std::exchange(floor_, floor);
    return floor - before - assign(before, floor, false);
}

std::vector<SeqRun> SeqSet::missing(SeqRun run) const {
    std::vector<SeqRun> out;
    for (Seq at = find(std::max(run.first, floor_), false); at < run.end();) {
        const Seq end = std::min(find(at, true), run.end());
        out.push_back({at, end - at});
        at = find(end, false);
    }
    return out;
}

std::uint64_t SeqSet::erase_run(SeqRun run) {
    if (run.count == 0) return 0;
    if (run.first < floor_) assign(run.first, std::exchange(floor_, run.first), true);
    return assign(run.first, run.end(), false);
}

void SeqSet::raise_floor(Seq floor) {
    if (floor > floor_) insert_run({floor_, floor - floor_});
}

std::uint64_t SeqSet::size() const {
    std::uint64_t size = floor_ - 1;
    for (auto at = words_.begin(); at != words_.end(); ++at) {
        if (at->second == 0) continue;
        const std::uint64_t words = std::next(at)->first - at->first;
        size += words * static_cast<unsigned>(std::popcount(at->second));
    }
    return size;
}

std::vector<SeqRun> SeqSet::runs() const {
    std::vector<SeqRun> out;
    for (Seq first = find(floor_, true); first != kHighestSeq; first = find(out.back().end(), true))
        out.push_back({first, find(first, false) - first});
    return out;
}

std::vector<SeqRun> SeqSet::all_runs() const {
    std::vector<SeqRun> out = runs();
    if (floor_ > 1) out.insert(out.begin(), SeqRun{1, floor_ - 1});
    return out;
}

}  // namespace lvt::broker
