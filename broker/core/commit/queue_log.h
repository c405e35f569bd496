// What the entries of commits say of queues: as a start reads them in the journal, and as the nodes of a shard agree on them.
#pragma once

#include "broker/core/queue/queue_record.h"
#include "protocol/base/result.h"

#include <unordered_map>
#include <vector>

namespace lvt::broker {

/// Reads them in their order: contents that are in pieces come before their message.
class QueueLogReader {
public:
    /// Adds to `out` what the entry says; nothing where it is of no queue. Errors as those of measure_message().
    Result<void> read(const storage::RecordEntry& entry, std::vector<QueueLogEntry>& out);
    /// What the payload of a commit says.
    Result<std::vector<QueueLogEntry>> read_all(ByteView payload);
    /// How many pieces it has read.
    std::uint64_t pieces() const { return pieces_; }

private:
    /// Of a message's content: what stands in front of its body.
    struct Head {
        std::uint64_t bytes = 0;
        bool expires = false;
    };
    static Result<Head> read_head(ByteView first);

    Result<void> read(const storage::MessageEntry& message, std::vector<QueueLogEntry>& out);
    Result<void> read(const storage::PieceEntry& piece);

    /// Of contents in pieces whose message has not come.
    std::unordered_map<std::uint64_t, Head> heads_;
    std::uint64_t pieces_ = 0;
};

/// Anything but messages.
void write(storage::RecordWriter& record, const QueueLogEntry& said);
/// Writes the entries that bring a queue which has the messages to this state. Their size is left
/// out, because some of them may be settled before they are copied.
void write_state(storage::RecordWriter& out, const storage::QueueState& state);

}  // namespace lvt::broker
