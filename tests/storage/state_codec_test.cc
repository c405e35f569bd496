#include "storage/rocksdb/state_codec.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

constexpr QueueUid kCodecQueue{7};

StoredQueue full() {
    StoredQueue queue;
    QueueState& state = queue.state;
    state.queue = kCodecQueue;
    state.next_seq = 100;
    state.floor = 10;
    state.settled = {{20, 5}, {40, 1}};
    state.live_messages = 84;
    state.live_bytes = 9000;
    state.delivering = true;
    state.delivered = {{11, 2}};
    state.counts = {{12, 3, 1}, {50, 1, 0}};
    queue.lanes.raise({2, false}, 99);
    queue.lanes.bodies = true;
    return queue;
}

}  // namespace

TEST(StateCodec, RoundTrips) {
    for (const bool told : {false, true}) {
        StoredQueue queue = full();
        if (told) {
            queue.state.live_body_bytes = 5ull << 32 | 6;
            queue.state.expiring = true;
        }
        const Bytes value = encode_stored_queue(queue);
        const Result<StoredQueue> decoded = decode_stored_queue(kCodecQueue, value);
        ASSERT_TRUE(decoded.has_value());
        EXPECT_EQ(decoded->state, queue.state);
        EXPECT_EQ(decoded->lanes, queue.lanes);
        for (std::size_t size = 0; size < value.size(); ++size)
            EXPECT_TRUE(decode_stored_queue(kCodecQueue, value.substr(0, size)).has_error())
                << size;
    }
}

TEST(StateCodec, AStateThatDoesNotTellTheSizeOfTheBodiesIsRead) {
    // flags 4 (delivering), no lanes; next 3, floor 2, 1 message of 88 octets; no runs; counts of seq 2
    const Bytes value(
        "\x01\x04\0\0\0\0"
        "\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x58"
        "\0\0\0\0\0\0\0\0"
        "\0\0\0\x01\0\0\0\0\0\0\0\x02\0\0\0\x05\0\0\0\x01",
        6 + 32 + 8 + 20);
    const Result<StoredQueue> decoded = decode_stored_queue(kCodecQueue, value);
    ASSERT_TRUE(decoded.has_value());
    EXPECT_EQ(decoded->state.live_messages, 1u);
    EXPECT_EQ(decoded->state.live_body_bytes, std::nullopt);
    EXPECT_EQ(decoded->state.counts, (std::vector<QueueState::Counts>{{2, 5, 1}}));
}

}  // namespace lvt::storage
