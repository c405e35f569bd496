// LargeCommits: those commits in the journal of which it is known whose messages they hold. Where none of these lives, retirement need not read them.
#pragma once

#include "storage/draft.h"
#include "storage/live_index.h"

#include <map>
#include <mutex>
#include <vector>

namespace lvt::storage {

/// Any thread.
class LargeCommits {
public:
    /// The commits (after, last].
    struct Range {
        Lsn after;
        Lsn last;

        bool operator==(const Range&) const = default;
    };

    static bool is_worth_noting(std::size_t bytes, std::size_t runs);
    /// Ascending.
    void note(Lsn lsn, const Draft& commit);
    /// What of `all` may have a message that lives. Forgets them.
    std::vector<Range> take_needed(Range all, const LiveIndex& live);
    /// What of `all` may have any message.
    std::vector<Range> with_messages(Range all);

private:
    template <class IsNeeded>
    std::vector<Range> find(Range all, IsNeeded&& is_needed) const;

    std::mutex mutex_;
    /// Guarded by mutex_.
    std::map<Lsn, std::vector<TargetRun>> commits_;
};

}  // namespace lvt::storage
