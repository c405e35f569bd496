#include "broker/core/queue/ttl_history.h"

#include "broker/core/topology/queue_parameter.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(TtlHistory, AMessageKeepsTheTimeOfItsDay) {
    TtlHistory history;
    EXPECT_TRUE(history.empty());
    EXPECT_EQ(history.at(5, 7), 7u);
    history.add(100, std::nullopt);
    history.add(200, 50);
    EXPECT_EQ(history.at(99, 7), std::nullopt);
    EXPECT_EQ(history.at(100, 7), 50u);
    EXPECT_EQ(history.at(199, 7), 50u);
    EXPECT_EQ(history.at(200, 7), 7u);
}

TEST(TtlHistory, IsReadBackAsItWasWritten) {
    TtlHistory history;
    EXPECT_EQ(history.text(), "[]");
    EXPECT_EQ(TtlHistory::parse("[]"), history);
    history.add(100, std::nullopt);
    history.add(200, 0);
    EXPECT_EQ(history.text(), "[100,null,200,0]");
    EXPECT_EQ(TtlHistory::parse(history.text()), history);
    for (const char* text : {"", "null", "[", "[1", "[x,1]", "[1,x]", "{}"})
        EXPECT_TRUE(TtlHistory::parse(text).empty()) << text;
}

TEST(TtlHistory, ForgetsTheOldestOfMany) {
    TtlHistory history;
    for (std::uint64_t i = 1; i <= 40; ++i) history.add(i * 10, i);
    EXPECT_EQ(history.at(0, 7), 9u);
    EXPECT_EQ(history.at(399, 7), 40u);
}

TEST(TtlHistory, ItsParameterNamesTheQueue) {
    const Bytes name = queue_parameter_name(QueueParameter::ttl, storage::QueueUid(17));
    const auto read = read_queue_parameter_name(name);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->parameter, QueueParameter::ttl);
    EXPECT_EQ(read->queue, storage::QueueUid(17));
    EXPECT_FALSE(read_queue_parameter_name("17"));
    EXPECT_FALSE(read_queue_parameter_name(name + "x"));
}

}  // namespace
}  // namespace lvt::broker
