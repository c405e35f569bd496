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

    /// Returns the writer of the current entry.
    storage::RecordWriter& writer();
    /// Returns true if the current entry must end before the next message.
    bool is_full() const;
    /// Ends the current entry, unless it is empty. See ShardEntry for `index`.
    void end_entry(const PublishMarks& marks, std::uint64_t index);
    /// Adds an entry that is encoded only when it is taken. Must follow end_entry().
    void add_pieces(Write write, std::uint64_t index);
    /// Must follow end_entry(). Returns false if no entry was added since the last call.
    bool end_commit();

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
    std::deque<Entry> entries_;
    bool is_in_commit_ = false;
};

}  // namespace lvt::broker
