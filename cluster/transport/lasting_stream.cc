#include "cluster/transport/lasting_stream.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>
#include <utility>

// docs/internals/node-protocol.md draws these frames; the numbers are frozen on the wire.

namespace lvt::cluster {
namespace {

enum Kind : std::uint8_t { part = 0, last_part = 1, received_so_far = 2, over = 3 };

constexpr std::size_t kKindBytes = 1;

Bytes head_of(Kind kind) { return Bytes(kKindBytes, static_cast<char>(kind)); }

}  // namespace

Bytes LastingStream::farewell() { return head_of(Kind::over); }

Result<void> LastingStream::resume(std::uint64_t received_there) {
    interrupt();
    LVT_TRY(forget(received_there));
    linked_ = true;
    return {};
}

void LastingStream::interrupt() {
    linked_ = false;
    incoming_.clear();
    given_ = offset_ = 0;
    in_flight_bytes_ = 0;
    acknowledge_ = false;
    unacknowledged_bytes_ = 0;
}

Result<void> LastingStream::forget(std::uint64_t up_to) {
    if (up_to < forgotten_ || up_to - forgotten_ > kept_.size())
        return Error{ErrorKind::corrupt, "it acknowledges what it was not sent"};
    for (; forgotten_ < up_to; ++forgotten_) {
        const std::size_t size = kept_.front().size();
        kept_bytes_ -= size;
        if (given_ > 0) {
            --given_;
            in_flight_bytes_ -= size;
        }
        kept_.pop_front();
    }
    return {};
}

void LastingStream::push(Bytes batch) {
    kept_bytes_ += batch.size();
    kept_.push_back(std::move(batch));
}

std::optional<LastingStream::Frame> LastingStream::next_frame(bool may_send_batches) {
    if (!linked_) return std::nullopt;
    if (std::exchange(acknowledge_, false)) {
        Frame frame{head_of(Kind::received_so_far), {}};
        for (const std::uint64_t field : {received_, own_clock_ms_, other_clock_ms_})
            ByteWriter(frame.head).u64(field);
        unacknowledged_bytes_ = 0;
        return frame;
    }
    if (given_ == kept_.size() || !may_send_batches) return std::nullopt;
    if (offset_ == 0 && in_flight_bytes_ > options_.in_flight_bytes_max) return std::nullopt;
    const Bytes& batch = kept_[given_];
    const ByteView chunk = ByteView(batch).substr(offset_, options_.chunk_bytes);
    offset_ += chunk.size();
    const bool whole = offset_ == batch.size();
    if (whole) {
        ++given_;
        offset_ = 0;
        in_flight_bytes_ += batch.size();
    }
    return Frame{head_of(whole ? Kind::last_part : Kind::part), chunk};
}

Result<LastingStream::Arrival> LastingStream::take(Bytes frame) {
    ByteReader in(frame);
    Arrival out;
    const std::uint8_t kind = in.u8();
    if (!in.ok() || kind > Kind::over)
        return Error{ErrorKind::corrupt, "its frame has an unknown kind"};
    if (kind == Kind::over) {
        out.over = true;
    } else if (kind == Kind::received_so_far) {
        const std::uint64_t number = in.u64();
        other_clock_ms_ = in.u64();
        out.echo_ms = in.u64();
        if (!in.ok() || number > forgotten_ + given_)
            return Error{ErrorKind::corrupt, "it acknowledges what it was not sent"};
        LVT_TRY(forget(number));
    } else {
        if (incoming_.size() + in.rest().size() > kBatchBytesMax)
            return Error{ErrorKind::corrupt, "its batch is too large"};
        if (kind == Kind::last_part && incoming_.empty()) {
            const SharedBytes whole(std::move(frame));
            out.batch = whole.part(ByteView(whole).substr(kKindBytes));
        } else {
            incoming_.append(in.rest());
            if (kind == Kind::part) return out;
            out.batch = std::exchange(incoming_, {});
        }
        ++received_;
        unacknowledged_bytes_ += out.batch->size();
        acknowledge_ |= unacknowledged_bytes_ >= options_.acknowledge_bytes;
    }
    return out;
}

}  // namespace lvt::cluster
