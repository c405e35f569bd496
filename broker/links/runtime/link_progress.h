// LinkProgress: what a link remembers through a restart, a move and a change of its parameter.
#pragma once

#include "broker/links/transfer/transfer_progress.h"
#include "protocol/base/bytes.h"

#include <vector>

namespace lvt::broker {

/// Describes a queue that a link has declared and bound at its source.
struct OwnQueue {
    Bytes name;
    /// This is LinkUri::shown of the last connection that found the queue.
    Bytes uri;
    Bytes exchange;
    Bytes key;

    bool operator==(const OwnQueue&) const = default;
};

struct LinkProgress {
    // These two are those of the plan under which the progress was made.
    Bytes source;
    Bytes stream;
    TransferProgress transfer;
    /// This is the uid of the stream that `transfer` refers to, if that is on this broker, or 0.
    std::int64_t stream_uid = 0;
    std::vector<OwnQueue> queues;

    bool is_empty() const { return transfer == TransferProgress{} && queues.empty(); }
    bool operator==(const LinkProgress&) const = default;
};

/// Returns the part of `old` that is valid under a plan with this `source` and `stream`.
[[nodiscard]] LinkProgress carry_over(LinkProgress old, const Bytes& source, const Bytes& stream);

[[nodiscard]] Bytes encode_link_progress(const LinkProgress& progress);
/// Ignores what is malformed.
[[nodiscard]] LinkProgress decode_link_progress(ByteView record);

}  // namespace lvt::broker
