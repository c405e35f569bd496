#include "broker/core/replication/shard_entry.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::size_t kMarkBytes = 24;
constexpr std::size_t kTrailerBytes = 12;
constexpr std::uint32_t kContinued = 1U << 31U;

cluster::NodeId rejections_of(cluster::NodeId node) { return cluster::NodeId{~node.value()}; }

}  // namespace

void append_marks(Bytes& to, const PublishMarks& marks) {
    ByteWriter out(to);
    for (const auto& [node, mark] : marks)
        out.u64(node.value()), out.u64(mark.starts), out.u64(mark.number);
}

void read_marks(ByteView bytes, PublishMarks& marks) {
    for (ByteReader in(bytes); !in.done();) {
        const cluster::NodeId node{in.u64()};
        const std::uint64_t starts = in.u64();
        const std::uint64_t number = in.u64();
        if (node != cluster::NodeId{}) marks[node] = {starts, number};
    }
}

void append_term_bounds(Bytes& to, const cluster::TermBounds& bounds) {
    ByteWriter out(to);
    for (const cluster::LogPosition& bound : bounds)
        out.u64(0), out.u64(bound.index.value()), out.u64(bound.term.value());
}

cluster::TermBounds read_term_bounds(ByteView state) {
    cluster::TermBounds bounds;
    for (ByteReader in(state); in.rest().size() >= kMarkBytes;) {
        const cluster::NodeId node{in.u64()};
        const cluster::LogPosition bound{cluster::LogIndex{in.u64()}, cluster::Term{in.u64()}};
        if (node == cluster::NodeId{}) bounds.push_back(bound);
    }
    return bounds;
}

Bytes make_shard_entry(Bytes payload, const PublishMarks& marks, std::uint64_t index) {
    append_marks(payload, marks);
    ByteWriter trailer(payload);
    trailer.u32(static_cast<std::uint32_t>(marks.size()));
    trailer.u64(index);
    return payload;
}

Bytes make_continued_shard_entry(Bytes payload, std::uint64_t index) {
    ByteWriter trailer(payload);
    trailer.u32(kContinued);
    trailer.u64(index);
    return payload;
}

ShardEntry::ShardEntry(ByteView data) {
    ByteReader trailer(data.substr(data.size() - kTrailerBytes));
    const std::uint32_t count = trailer.u32();
    is_continued = (count & kContinued) != 0;
    const std::size_t marks_bytes = (count & ~kContinued) * kMarkBytes;
    index = trailer.u64();
    payload = data.substr(0, data.size() - kTrailerBytes - marks_bytes);
    marks = data.substr(payload.size(), marks_bytes);
}

bool TakenPublishes::take(cluster::NodeId node, AppliedLog::Mark mark) {
    AppliedLog::Mark& known = marks_[node];
    if (known.starts == mark.starts && mark.number <= known.number) return false;
    known = mark;
    return true;
}

void TakenPublishes::note_answer(cluster::NodeId node, AppliedLog::Mark mark, bool is_accepted) {
    AppliedLog::Mark& doubtful = marks_[rejections_of(node)];
    if (doubtful.starts != mark.starts) doubtful = {mark.starts, mark.number - 1};
    if (!is_accepted) doubtful.number = std::max(doubtful.number, mark.number);
}

bool TakenPublishes::was_accepted(cluster::NodeId node, AppliedLog::Mark mark) const {
    const auto doubtful = marks_.find(rejections_of(node));
    return doubtful != marks_.end() && doubtful->second.starts == mark.starts &&
           doubtful->second.number < mark.number;
}

}  // namespace lvt::broker
