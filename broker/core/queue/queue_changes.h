// QueueChanges: the changes to a durable queue's messages that are not committed yet, and so are
// not in its record.
#pragma once

#include "broker/core/record/queue_record.h"
#include "broker/core/record/seq_set.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace lvt::broker {

class QueueChanges {
public:
    using Counts = QueueRecord::Counts;

    /// Marks the message as settled. Returns false if it was marked already.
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
    /// Marks a seq that no commit will ever contain.
    void pass_over(storage::Seq seq) { settled_.insert(seq); }
    void note_counts(const Counts& counts) { counts_.push_back(counts); }

    /// Returns false once the record has the settle, unless the seq is below floor().
    bool is_settled(storage::Seq seq) const { return settled_.contains(seq); }
    storage::Seq floor() const { return settled_.floor(); }

    // Returns the settles that the next commit must contain.

    const std::vector<storage::SeqRun>& runs() const { return runs_; }
    /// Acks in random order join to far fewer runs, which the record can also apply in order.
    std::vector<storage::SeqRun> take_runs() { return joined_runs(std::exchange(runs_, {})); }
    std::vector<Counts> take_counts() { return std::exchange(counts_, {}); }
    /// Notes that the queue begins to deliver. take_delivering() then returns true once.
    void begin_delivering() { delivering_ = true; }
    bool take_delivering() { return std::exchange(delivering_, false); }
    /// Sets whether the queue is listed for the next commit, and returns the previous value.
    bool set_listed(bool listed) { return std::exchange(listed_, listed); }

    /// Forgets the settles that the record now has: `runs` and everything below `floor`.
    void on_committed(const std::vector<storage::SeqRun>& runs, storage::Seq floor) {
        settled_.raise_floor(floor);
        for (const storage::SeqRun& run : runs) {
            const storage::Seq first = std::max(run.first, settled_.floor());
            if (first < run.end()) settled_.erase_run({first, run.end() - first});
        }
    }

private:
    SeqSet settled_;
    /// These are the settles that have not been written to a commit yet.
    std::vector<storage::SeqRun> runs_;
    std::vector<Counts> counts_;
    bool listed_ = false;
    bool delivering_ = false;
};

}  // namespace lvt::broker
