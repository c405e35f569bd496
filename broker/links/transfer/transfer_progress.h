// TransferProgress: what a transfer needs to continue in another process.
#pragma once

#include <cstdint>
#include <optional>

namespace lvt::broker {

/// Describes one message of a stream. A stream that lacks it is not the one that was read.
struct StreamMark {
    std::int64_t offset = 0;
    /// This is checksum_of() the message as it was delivered.
    std::uint32_t checksum = 0;

    bool operator==(const StreamMark&) const = default;
};

struct TransferProgress {
    /// The first offset of a stream that the destination has not confirmed.
    std::optional<std::int64_t> offset;
    /// This is the last confirmed message, or the first delivered one while none is confirmed.
    std::optional<StreamMark> mark;
    /// The transfer ends after this many more messages.
    std::optional<std::uint64_t> remaining;
    /// The transfer ends with this offset. `remaining` is then an upper bound, because a stream's
    /// offsets may have gaps.
    std::optional<std::int64_t> last_offset;
    /// This is the first consumer's time in seconds (see TransferOptions::remembers_start). It is 0
    /// once a delivery or a rejection has shown that it is not needed, and 1 if the queue may
    /// have become a stream since.
    std::optional<std::int64_t> started_at;

    bool operator==(const TransferProgress&) const = default;
};

}  // namespace lvt::broker
