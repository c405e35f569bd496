// QueueChanges: what became of a durable queue's messages and does not stand in its record yet, because no commit has said so.
#pragma once

#include "broker/core/queue/queue_record.h"
#include "broker/core/queue/seq_set.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace lvt::broker {

class QueueChanges {
public:
    using Counts = QueueRecord::Counts;

    /// The message is done with. False where it was before.
    bool settle(storage::Seq seq) {
        if (!settled_.insert(seq)) return false;
        if (!runs_.empty() && runs_.back().end() == seq)
            ++runs_.back().count;
        else
            runs_.push_back({seq, 1});
        return true;
    }
    void settle_run(storage::SeqRun run) {
        settled_.insert_run(run);
        runs_.push_back(run);
    }
    /// No commit will ever have it.
    void pass_over(storage::Seq seq) { settled_.insert(seq); }
    void note_counts(const Counts& counts) { counts_.push_back(counts); }

    /// False also where the record knows it.
    bool is_settled(storage::Seq seq) const { return settled_.contains(seq); }
    storage::Seq floor() const { return settled_.floor(); }

    // For the next commit, which is to have them.

    const std::vector<storage::SeqRun>& runs() const { return runs_; }
    std::vector<storage::SeqRun> take_runs() { return std::exchange(runs_, {}); }
    std::vector<Counts> take_counts() { return std::exchange(counts_, {}); }
    /// Its messages may be handed out from here on. True once.
    void begin_delivering() { delivering_ = true; }
    bool take_delivering() { return std::exchange(delivering_, false); }
    /// The queue is in the list of those that have something for it. True where it was before.
    bool set_listed(bool listed) { return std::exchange(listed_, listed); }

    /// The record has these by now, and all below `floor`.
    void on_committed(const std::vector<storage::SeqRun>& runs, storage::Seq floor) {
        settled_.raise_floor(floor);
        for (const storage::SeqRun& run : runs) {
            const storage::Seq first = std::max(run.first, settled_.floor());
            if (first < run.end()) settled_.erase_run({first, run.end() - first});
        }
    }

private:
    SeqSet settled_;
    /// What of it is not written.
    std::vector<storage::SeqRun> runs_;
    std::vector<Counts> counts_;
    bool listed_ = false;
    bool delivering_ = false;
};

}  // namespace lvt::broker
