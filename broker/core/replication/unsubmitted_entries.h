// UnsubmittedEntries: the entries that a leader has not submitted to its Raft group yet. Most are
// submitted within the turn. The pieces of a large message are submitted a few at a time, and later
// entries wait behind them.
#pragma once

#include "broker/core/replication/shard_entry.h"
#include "storage/record.h"

#include <deque>
#include <functional>
#include <vector>

namespace lvt::broker {

class UnsubmittedEntries {
public:
    using Write = std::function<void(storage::RecordWriter&)>;
    struct Taken {
        std::vector<Bytes> entries;
        /// For each commit that ends within `entries`, the number of entries up to its end.
        std::vector<std::size_t> commit_ends;
    };

    // See ShardEntry for `index`.

    /// Returns the writer of the current entry, which has room for one more message.
    storage::RecordWriter& writer(std::uint64_t index);
    /// Adds an entry that is encoded only when it is taken. It precedes the commit's other entries.
    void add_pieces(Write write, std::uint64_t index);
    /// Returns false if nothing was written since the last call.
    bool end_commit(const PublishMarks& marks, std::uint64_t index);

    /// Removes entries from the front, including at most `pieces_max` entries with pieces.
    Taken take(std::size_t pieces_max);

private:
    struct Entry {
        Bytes bytes;
        /// If set, this produces the payload, and `bytes` is unused.
        Write write = {};
        std::uint64_t index = 0;
        bool ends_commit = false;
    };

    storage::RecordWriter writer_;
    std::size_t last_entry_bytes_ = 0;
    /// These are the full entries of the current commit.
    std::vector<Bytes> continued_;
    std::deque<Entry> entries_;
};

}  // namespace lvt::broker
