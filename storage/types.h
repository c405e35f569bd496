// The words that storage and its users share.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/shared_bytes.h"
#include "protocol/base/strong_id.h"

#include <algorithm>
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
    /// Messages with the same priority lie together, and a read can choose them. 0 = unknown.
    std::uint8_t priority = 0;

    bool operator==(const MessageHeader&) const = default;
};

/// Tells the caller of a read what the reply is for. The store only repeats it.
struct ReadPurpose {
    enum class Kind : std::uint8_t { range, level, reserved, page };
    Kind kind = Kind::range;
    /// This is the level or the ID of the page.
    std::uint64_t number = 0;
};

/// Requests the stored messages of a queue in [from, to): about `bytes_max`, and at least one.
struct ColdRead {
    QueueUid queue;
    Seq from = 0;
    Seq to = 0;
    std::size_t bytes_max = 0;
    /// The messages are for the readers of a stream. The store only repeats this in its reply.
    bool is_replay = false;
    ReadPurpose purpose = {};
    /// Messages whose priority is known and lies outside these bounds are left out.
    std::uint8_t priority_min = 0;
    std::uint8_t priority_max = UINT8_MAX;
    /// If this is not empty, all other seqs are left out. It ascends.
    std::vector<Seq> only = {};

    bool wants_priority(std::uint8_t priority) const {
        return priority == 0 || (priority_min <= priority && priority <= priority_max);
    }
    /// Returns the first seq from `seq` on that is not left out, or one that is not below `to`.
    Seq next_wanted(Seq seq) const {
        seq = std::max(seq, from);
        if (only.empty()) return seq;
        const auto found = std::ranges::lower_bound(only, seq);
        return found == only.end() ? std::max(seq, to) : *found;
    }
    bool wants(Seq seq, std::uint8_t priority) const {
        return seq < to && next_wanted(seq) == seq && wants_priority(priority);
    }
    /// Such a read copies its messages, because a shared buffer would keep the others in memory.
    bool leaves_out() const {
        return !only.empty() || priority_min > 0 || priority_max < UINT8_MAX;
    }
};

/// A message as it comes back from disk. It may share its buffer with its neighbours.
struct StoredMessage {
    Seq seq = 0;
    MessageHeader header;
    /// Opaque to storage.
    SharedBytes content;
};

}  // namespace lvt::storage
