// Tests a WebSocket whose close frame arrives while its session holds input.
#include "tests/fuzz/stomp_driver.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// Returns a client's frame with a mask of zeros. The payload must have less than 126 bytes.
Bytes masked_frame(char first, ByteView payload) {
    return Bytes{first, static_cast<char>(0x80 | payload.size()), 0, 0, 0, 0}.append(payload);
}

Bytes stomp_frame(ByteView head) { return masked_frame('\x82', Bytes(head) + "\n\n" + '\0'); }

TEST(WebSocketClose, WaitsForHeldInputHoweverLongThatTakes) {
    StompDriver driver(true);
    driver.feed(kValidUpgrade, 0);
    driver.feed(stomp_frame("CONNECT\naccept-version:1.2\nlogin:guest\npasscode:guest"), 0);
    driver.feed(stomp_frame("BEGIN\ntransaction:t"), 0);
    driver.feed(stomp_frame("SEND\ndestination:/topic/a\ntransaction:t"), 0);
    driver.feed_to_slow_core(
        stomp_frame("COMMIT\ntransaction:t") + stomp_frame("SEND\ndestination:/topic/last") +
            masked_frame('\x88', "\x03\xe8"),
        Milliseconds(60'000));
    (void)driver.finish();
    EXPECT_EQ(driver.last_routing_key(), "last");
}

}  // namespace
}  // namespace lvt::broker
