// LargeCommits remembers which messages the large commits of the journal hold. Retirement need not
// read a commit whose messages are all settled.
#pragma once

#include "storage/draft.h"
#include "storage/live_index.h"

#include <map>
#include <mutex>
#include <vector>

namespace lvt::storage {

/// Any thread may use it.
class LargeCommits {
public:
    /// Describes the commits (after, last].
    struct Range {
        Lsn after;
        Lsn last;

        bool operator==(const Range&) const = default;
    };

    static bool is_worth_noting(std::size_t bytes, std::size_t runs);
    /// Requires that the LSNs ascend from call to call.
    void note(Lsn lsn, const Draft& commit);
    /// Returns the parts of `all` that may have a live message, and forgets the commits up to its
    /// end.
    std::vector<Range> take_needed(Range all, const LiveIndex& live);
    /// Returns the parts of `all` that may have any message.
    std::vector<Range> with_messages(Range all);

private:
    template <class IsNeeded>
    std::vector<Range> find(Range all, IsNeeded&& is_needed) const;

    std::mutex mutex_;
    /// mutex_ guards the map.
    std::map<Lsn, std::vector<TargetRun>> commits_;
};

}  // namespace lvt::storage
