// Tests how long a STOMP session repeats messages whose queues have been deleted.
#include "tests/fuzz/stomp_driver.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// Returns the broker's replies to one SEND for each queue. Each return takes a second.
Bytes send_to(const std::vector<Bytes>& queues) {
    StompDriver driver(false);
    driver.feed(Bytes("CONNECT\naccept-version:1.2\nlogin:guest\npasscode:guest\n\n") + '\0', 0);
    for (const Bytes& queue : queues)
        driver.feed(fmt::format("SEND\ndestination:/queue/{0}\nreceipt:{0}\n\n", queue) + '\0', 0);
    return driver.finish();
}

TEST(StompRepeats, EndIfOneQueueIsDeletedAgainAndAgain) {
    EXPECT_NE(send_to({"deleted"}).find("deleted as soon as it is declared"), Bytes::npos);
}

TEST(StompRepeats, OfDifferentQueuesMayOverlapForAnyTime) {
    std::vector<Bytes> queues(30);
    for (std::size_t i = 0; i < queues.size(); ++i) queues[i] = fmt::format("once{}", i);
    const Bytes replies = send_to(queues);
    EXPECT_TRUE(replies.starts_with("CONNECTED")) << replies;
    EXPECT_EQ(replies.find("ERROR"), Bytes::npos) << replies;
}

}  // namespace
}  // namespace lvt::broker
