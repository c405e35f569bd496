// CommitOutline says where a commit has the messages of each queue, so that they can be read
// without the rest of the commit.
#pragma once

#include "storage/journal/journal_place.h"
#include "storage/record.h"

#include <optional>
#include <unordered_map>
#include <vector>

namespace lvt::storage {

/// Describes messages of one queue with consecutive seqs.
struct MessageRun {
    QueueUid queue;
    SeqRun seqs;
    /// If the slice has no bytes, the messages are anywhere in its commit.
    JournalSlice slice;
    /// If this is not 0, the run is one message whose content is in pieces.
    std::uint64_t body_id = 0;
};

struct PiecePlace {
    std::uint64_t body_id = 0;
    std::uint32_t part = 0;
    JournalSlice slice;
};

struct CommitOutline {
    Lsn lsn;
    std::size_t bytes = 0;
    std::vector<MessageRun> runs = {};
    std::vector<PiecePlace> pieces = {};
    /// This is the builder's `crc`, continued over the whole payload.
    std::optional<std::uint32_t> crc = {};
};

/// Builds the outline of one commit from its entries, which the caller adds in order.
class OutlineBuilder {
public:
    /// A run has at most this size, or one message. That bounds the cost of a small read.
    static constexpr std::size_t kRunBytesMax = 16 * 1024;
    /// A slice for many queues may have this size per queue, since each of them remembers it.
    static constexpr std::size_t kRunBytesPerQueue = 512;
    /// Further runs get no slices, so that they can span the messages of other queues.
    static constexpr std::size_t kExactRunsMax = 16 * 1024;

    /// The commit's bytes must outlive the builder. If it gets a `crc` to continue, the slices take
    /// their checksums from its intermediate values, so that one pass gives both.
    explicit OutlineBuilder(const PlacedCommit& commit, std::optional<std::uint32_t> crc = {});

    /// Requires that `reader` has just returned the entry. The caller may have removed targets.
    void add(const MessageEntry& message, const RecordReader& reader);
    void add(const PieceEntry& piece, const RecordReader& reader) {
        outline_.pieces.push_back(place(piece, reader));
    }
    /// Locates a piece without adding it.
    PiecePlace place(const PieceEntry& piece, const RecordReader& reader);
    CommitOutline take();

private:
    bool continues_runs(const MessageEntry& message, const RecordReader& reader) const;
    void close_runs();
    void add_without_slice(const Target& target, std::uint64_t body_id);
    /// Requires that the slices ascend from call to call.
    JournalSlice cut_slice(std::size_t begin, std::size_t end);

    PlacedCommit commit_;
    CommitOutline outline_;
    /// The runs from this index on may still grow. They share the bytes [begin_, end_).
    std::size_t open_ = 0;
    std::size_t begin_ = 0;
    std::size_t end_ = 0;
    /// The outline's crc covers this many bytes so far.
    std::size_t summed_ = 0;
    /// This has the index of each queue's last run without a slice.
    std::unordered_map<QueueUid, std::size_t> last_inexact_;
};

/// Fails if the payload is malformed.
Result<CommitOutline> outline_of(const PlacedCommit& commit, std::optional<std::uint32_t> crc = {});

}  // namespace lvt::storage
