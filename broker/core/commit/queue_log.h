// Converts between the entries of commits and the changes of queues that they describe. Recovery
// reads such entries from the journal, and replicas read them from a shard's log.
#pragma once

#include "broker/core/record/queue_record.h"
#include "protocol/base/result.h"

#include <unordered_map>
#include <vector>

namespace lvt::broker {

/// Entries must be read in order, because the pieces of a large content precede their message.
class QueueLogReader {
public:
    /// Appends the entry's changes of queues to `out`, if it has any. The errors are those of
    /// measure_message().
    Result<void> read(const storage::RecordEntry& entry, std::vector<QueueLogEntry>& out);
    /// Returns the changes of queues in the payload of a commit.
    Result<std::vector<QueueLogEntry>> read_all(ByteView payload);
    /// Returns the number of pieces that have been read.
    std::uint64_t pieces() const { return pieces_; }

private:
    /// Describes the part of a message's content that precedes the body.
    struct Head {
        std::uint64_t bytes = 0;
        bool expires = false;
    };
    static Result<Head> read_head(ByteView first);

    Result<void> read(const storage::MessageEntry& message, std::vector<QueueLogEntry>& out);
    Result<void> read(const storage::PieceEntry& piece);

    /// These belong to contents in pieces whose message has not been read yet. The key is the body
    /// ID.
    std::unordered_map<std::uint64_t, Head> heads_;
    std::uint64_t pieces_ = 0;
};

/// Writes one entry, which must not be a MessagesEntry.
void write(storage::RecordWriter& record, const QueueLogEntry& entry);
/// Writes the entries that bring a queue which has the messages to this state. Their size is left
/// out, because some of them may be settled before they are copied.
void write_state(storage::RecordWriter& out, const storage::QueueState& state);

}  // namespace lvt::broker
