// These tests use a receipt handle of a standard queue after its visibility timeout has ended.
#include "tests/broker/sqs/endpoint_fixture.h"

#include <tuple>

namespace lvt::sqs {
namespace {

using namespace std::chrono_literals;

/// The parameters say whether the broker has a store, and whether the queue is a quorum queue.
class LateHandleTest : public EndpointTest,
                       public testing::WithParamInterface<std::tuple<bool, bool>> {
protected:
    LateHandleTest() : EndpointTest(Options{.durable = std::get<0>(GetParam())}) {
        if (std::get<1>(GetParam())) declare_quorum("q");
        create("q", {{"VisibilityTimeout", "1"}});
    }
};

using PreviousHandleTest = EndpointTest;

TEST_F(PreviousHandleTest, ItChangesTheVisibilityButDeletesNothing) {
    create("q");
    send("q", "a");
    const auto first = receive("q", {{"VisibilityTimeout", 0}});
    EXPECT_EQ(bodies("q"), "a");
    remove("q", first.at(0));
    EXPECT_EQ(counts("q"), "0 1 0");
    EXPECT_TRUE(hide("q", first.at(0), 0).has_value());
    EXPECT_EQ(counts("q"), "1 0 0");
}

TEST_P(LateHandleTest, ADeleteRemovesTheMessage) {
    for (const char* const body : {"a", "b", "c"}) send("q", body);
    const auto got = receive("q");
    advance(2s);
    EXPECT_EQ(counts("q"), "3 0 0");
    remove("q", got.at(1));
    advance(1s);
    EXPECT_EQ(counts("q"), "2 0 0");
    remove("q", got.at(1));
    EXPECT_TRUE(hide("q", got.at(1), 5).has_error());
    const auto rest = receive("q");
    EXPECT_EQ(bodies(rest), "ac");
    EXPECT_EQ(system(rest.at(0), "ApproximateReceiveCount"), "2");
}

TEST_P(LateHandleTest, ATimeoutOfZeroAllowsADeleteAfterEveryReceive) {
    for (int receives = 1; receives <= 7; ++receives) {
        send("q", "a");
        boost::json::array got;
        for (int i = 0; i < receives; ++i) got = receive("q", {{"VisibilityTimeout", 0}});
        remove("q", got.at(0));
        EXPECT_EQ(counts("q"), "0 0 0") << receives;
    }
}

TEST_P(LateHandleTest, AChangeOfVisibilityHidesTheMessageAgain) {
    send("q", "a");
    const auto got = receive("q");
    advance(2s);
    ASSERT_TRUE(hide("q", got.at(0), 30).has_value());
    EXPECT_EQ(counts("q"), "0 1 0");
    advance(29s);
    EXPECT_EQ(bodies("q"), "");
    advance(1s);
    ASSERT_TRUE(hide("q", got.at(0), 30).has_value());
    remove("q", got.at(0));
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_P(LateHandleTest, ANewerReceiveEndsTheHandle) {
    send("q", "a");
    const auto old = receive("q");
    advance(1s);
    EXPECT_EQ(bodies("q"), "a");
    remove("q", old.at(0));
    advance(1s);
    remove("q", old.at(0));
    EXPECT_EQ(counts("q"), "1 0 0");
}

TEST_P(LateHandleTest, ADeleteThatRacesWithAReceiveWins) {
    send("q", "a");
    const auto got = receive("q");
    advance(1s);
    const Pending poll = put("ReceiveMessage", receiving("q"));
    remove("q", got.at(0));
    ASSERT_TRUE(poll->has_value());
    EXPECT_EQ(bodies(messages(poll)), "");
    EXPECT_EQ(counts("q"), "0 0 0");
}

TEST_P(LateHandleTest, FinishedWorkDoesNotBecomeADeadLetter) {
    create("dead");
    set("q", "RedrivePolicy", redrive_to("dead", 1));
    send("q", "a");
    const auto got = receive("q");
    advance(2s);
    remove("q", got.at(0));
    EXPECT_EQ(bodies("q"), "");
    EXPECT_EQ(counts("dead"), "0 0 0");
}

INSTANTIATE_TEST_SUITE_P(All, LateHandleTest, testing::Combine(testing::Bool(), testing::Bool()));

}  // namespace
}  // namespace lvt::sqs
