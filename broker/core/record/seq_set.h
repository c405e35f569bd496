// SeqSet: which messages of a queue are settled. A floor stands for those at the front. The others
// are in a bitmap, in which equal neighbouring words share one entry. So a long run is cheap, and
// acks in random order need at most one entry for 64 messages.
#pragma once

#include "storage/types.h"

#include <map>
#include <vector>

namespace lvt::broker {

/// Returns the same seqs as ascending runs, of which no two touch.
std::vector<storage::SeqRun> joined_runs(std::vector<storage::SeqRun> runs);

class SeqSet {
public:
    /// Everything below is in the set.
    storage::Seq floor() const { return floor_; }
    bool contains(storage::Seq seq) const {
        if (seq < floor_) return true;
        if (words_.empty()) return false;
        return (bits_before(words_.upper_bound(seq / kWordSeqs)) >> seq % kWordSeqs & 1U) != 0;
    }
    /// Adds one; true if it was not in before.
    bool insert(storage::Seq seq) {
        if (seq == floor_ && words_.empty()) {
            ++floor_;
            return true;
        }
        return insert_run({seq, 1}) != 0;
    }
    /// Adds a run; how many of it were not in before.
    std::uint64_t insert_run(storage::SeqRun run);
    /// What of the run is not in it; ascending.
    std::vector<storage::SeqRun> missing(storage::SeqRun run) const;
    /// Takes a run out; how many of it were in.
    std::uint64_t erase_run(storage::SeqRun run);
    /// Adds everything below `floor`.
    void raise_floor(storage::Seq floor);
    /// The runs above the floor, ascending.
    std::vector<storage::SeqRun> runs() const;
    /// How many are in it, from 1 on. Costs a walk over the bitmap.
    std::uint64_t size() const;
    /// Everything in it, from 1 on.
    std::vector<storage::SeqRun> all_runs() const;
    void clear() {
        floor_ = 1;
        words_.clear();
    }

private:
    using Bits = std::uint64_t;
    /// The key is the index of a word. All words from there to the next key have the same bits.
    using Words = std::map<std::uint64_t, Bits>;
    static constexpr std::uint64_t kWordSeqs = 64;

    Bits bits_before(Words::const_iterator at) const {
        return at == words_.begin() ? 0 : std::prev(at)->second;
    }
    /// Returns the first seq from `from` on whose bit has this value, or the highest possible seq.
    storage::Seq find(storage::Seq from, bool value) const;
    /// Gives the bits of the seqs in [first, end) this value, and returns how many have changed.
    std::uint64_t assign(storage::Seq first, storage::Seq end, bool value);
    /// Does the same for the bits of `mask` in the words [first, end).
    std::uint64_t assign_words(std::uint64_t first, std::uint64_t end, Bits mask, bool value);

    storage::Seq floor_ = 1;
    /// Only bits above floor_ are set. Neighbouring entries differ, and the last one is 0.
    Words words_;
};

}  // namespace lvt::broker
