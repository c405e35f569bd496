// DeduplicationId: what a FIFO queue of SQS remembers of a send, in order to recognise a repeat.
#pragma once

#include <array>
#include <cstdint>

namespace lvt::broker {

struct DeduplicationId {
    /// An ID counts for this long after its send.
    static constexpr std::uint64_t kWindowMs = 300'000;
    /// The first word of a key may use only these bits.
    static constexpr std::uint64_t kFirstWordMask = (std::uint64_t{1} << 59) - 1;

    /// The key is a hash of the client's ID.
    std::array<std::uint64_t, 2> key{};
    /// The numbers of a queue's sends ascend.
    std::uint64_t sequence_number = 0;
    /// This is the system clock at the send, in milliseconds since 1970.
    std::uint64_t sent_ms = 0;

    /// An ID from the far future has also expired, because the clock was set back since.
    bool has_expired(std::uint64_t now_ms) const {
        return sent_ms + kWindowMs <= now_ms || now_ms + kWindowMs <= sent_ms;
    }
    bool operator==(const DeduplicationId&) const = default;
};

}  // namespace lvt::broker
