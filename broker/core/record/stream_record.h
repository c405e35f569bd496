// StreamRecord: what a stream stores besides its messages. These are a bounded list of segments,
// which serves retention and seeks by time, and the offsets that consumers asked it to remember.
//
// Both are stored as entries of counts whose seq has bit 61 as its highest one. So commits,
// snapshots and the copies between replicas carry them. docs/internals/streams.md has the layout.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/durable_store.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

/// Describes the messages [first, end) of a stream. The offset of a message is its seq minus one.
struct StreamSegment {
    storage::Seq first = 0;
    storage::Seq end = 0;
    /// These are the arrival times of the first and the newest message, on the message clock.
    std::uint64_t first_ms = 0;
    std::uint64_t last_ms = 0;
    /// This counts routes, properties and bodies.
    std::uint64_t bytes = 0;
    std::uint64_t body_bytes = 0;
};

class StreamRecord {
public:
    using Counts = storage::QueueState::Counts;
    using Offsets = std::map<Bytes, std::uint64_t, std::less<>>;

    /// Beyond this number, the two adjacent segments that are smallest together become one.
    static constexpr std::size_t kSegmentsMax = 1024;

    static bool is_part(storage::Seq seq) { return seq >> kTagBit == 1; }
    /// Returns true for the parts of a remembered offset.
    static bool is_offset_part(storage::Seq seq);
    static void append_parts(std::vector<Counts>& out, const StreamSegment& segment);
    /// Without an offset, the parts make a record forget the name.
    static void append_parts(
        std::vector<Counts>& out, ByteView name, std::optional<std::uint64_t> offset);

    /// Requires is_part(). Applying all parts again from an earlier one on has the same result.
    void apply(const Counts& part);
    /// Appends the parts that turn any record into this one.
    void append_to(std::vector<Counts>& out) const;

    /// Adds the segment, or replaces the last one if that begins at the same seq.
    void put(const StreamSegment& segment);
    void drop_below(storage::Seq floor);
    void set_offset(ByteView name, std::optional<std::uint64_t> offset);

    /// The segments ascend, and none is empty.
    const std::vector<StreamSegment>& segments() const { return segments_; }
    std::uint64_t bytes() const { return bytes_; }
    std::uint64_t body_bytes() const { return body_bytes_; }
    /// Returns the bytes that drop_below() has removed from this object.
    std::uint64_t dropped_bytes() const { return dropped_bytes_; }
    /// Returns for each name the offset at which its next consumer starts.
    const Offsets& offsets() const { return offsets_; }

private:
    static constexpr int kTagBit = 61;

    void merge_smallest();

    std::vector<StreamSegment> segments_;
    std::uint64_t bytes_ = 0;
    std::uint64_t body_bytes_ = 0;
    std::uint64_t dropped_bytes_ = 0;
    Offsets offsets_;
    /// These wait for their last part.
    StreamSegment segment_;
    Bytes name_;
};

}  // namespace lvt::broker
