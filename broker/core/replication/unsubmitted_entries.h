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
        /// For each commit that ends among them: how many entries stand before its end.
        std::vector<std::size_t> commit_ends;
    };

    /// Of the entry that grows.
    storage::RecordWriter& writer();
    /// That entry is to end before the next message.
    bool is_full() const;
    /// Nothing where nothing was written. `index`: see ShardEntry.
    void end_entry(const PublishMarks& marks, std::uint64_t index);
    /// After end_entry(). An entry that is written when it is taken.
    void add_pieces(Write write, std::uint64_t index);
    /// After end_entry(). False: there is no entry since the last call.
    bool end_commit();

    /// From the front on, with so many entries of pieces at most.
    Taken take(std::size_t pieces_max);

private:
    struct Entry {
        Bytes bytes;
        /// Not empty: in place of `bytes`.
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
