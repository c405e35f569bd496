// The words that storage and its users share.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/base/strong_id.h"

#include <cstdint>
#include <vector>

namespace lvt::storage {

/// Number of a commit, from 1, without gaps. One commit is atomic: all of it is durable or nothing.
using Lsn = StrongId<struct LsnTag, std::uint64_t>;

/// A queue for ever: a queue declared again under the same name gets another one.
using QueueUid = StrongId<struct QueueUidTag, std::uint64_t>;

/// Place of a message in its queue, from 1, never reused. A hole counts as settled.
using Seq = std::uint64_t;

/// A page of messages out of memory (Scratch). Never reused in a process.
using PageId = StrongId<struct PageIdTag, std::uint64_t>;

struct Page {
    PageId id;
    /// Opaque to storage.
    SharedBytes bytes;
};

/// No message has it. A commit's counts of this seq say how many octets the bodies of the queue's live messages have, as of that
/// commit: the upper half is the delivery count, the lower one the return count.
inline constexpr Seq kBodyBytesSeq = 0;

/// Seqs [first, first + count).
struct SeqRun {
    Seq first = 0;
    std::uint64_t count = 0;

    Seq end() const { return first + count; }
    bool operator==(const SeqRun&) const = default;
};

/// Where a message stands: once for each durable queue it was routed to.
struct Target {
    QueueUid queue;
    Seq seq = 0;

    bool operator==(const Target&) const = default;
};

/// Messages that follow each other in a queue.
struct TargetRun {
    QueueUid queue;
    SeqRun run;
};

/// What the store keeps of a message beside its content.
struct MessageHeader {
    /// Wall clock in milliseconds when it expires; 0 = never.
    std::uint64_t expires_at_ms = 0;
    /// Wall clock in milliseconds when it was published.
    std::uint64_t published_at_ms = 0;
    /// Hand-outs so far.
    std::uint32_t delivery_count = 0;
    /// Hand-outs that failed and count as poison.
    std::uint32_t return_count = 0;
    std::uint8_t priority = 0;

    bool operator==(const MessageHeader&) const = default;
};

/// Requests the stored messages of a queue in [from, to): about `bytes_max`, and at least one.
struct ColdRead {
    QueueUid queue;
    Seq from = 0;
    Seq to = 0;
    std::size_t bytes_max = 0;
    /// The messages are for the readers of a stream. The store only repeats this in its reply.
    bool is_replay = false;
};

/// A message as it comes back from disk. It may share its buffer with its neighbours.
struct StoredMessage {
    Seq seq = 0;
    MessageHeader header;
    /// Opaque to storage.
    SharedBytes content;
};

}  // namespace lvt::storage
