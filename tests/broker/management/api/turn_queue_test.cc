#include "broker/management/api/turn_queue.h"

#include <gtest/gtest.h>

#include <vector>

namespace lvt::broker {
namespace {

class TurnQueueTest : public testing::Test {
protected:
    void enter(int number) {
        queue->enter(
            [this](std::function<void()> next) { posted.push_back(std::move(next)); },
            [this, number](TurnQueue::Turn turn) {
                begun.push_back(number);
                held = std::move(turn);
            });
    }

    std::shared_ptr<TurnQueue> queue = std::make_shared<TurnQueue>();
    std::vector<std::function<void()>> posted;
    std::vector<int> begun;
    TurnQueue::Turn held;
};

TEST_F(TurnQueueTest, OneAfterTheOther) {
    for (const int number : {1, 2, 3}) enter(number);
    EXPECT_EQ(begun, std::vector{1});
    held = nullptr;
    ASSERT_EQ(posted.size(), 1u);
    posted[0]();
    posted.clear();
    EXPECT_EQ(begun, (std::vector{1, 2}));
}

TEST_F(TurnQueueTest, WhoIsDroppedBeforeItBeginsPassesItsTurnOn) {
    for (const int number : {1, 2, 3}) enter(number);
    held = nullptr;
    ASSERT_EQ(posted.size(), 1u);
    {
        const std::function<void()> dropped = std::move(posted[0]);
        posted.clear();
    }
    ASSERT_EQ(posted.size(), 1u);
    posted[0]();
    EXPECT_EQ(begun, (std::vector{1, 3}));
}

TEST_F(TurnQueueTest, TurnsOutliveIt) {
    enter(1);
    enter(2);
    queue = nullptr;
    held = nullptr;
    EXPECT_TRUE(posted.empty());
}

}  // namespace
}  // namespace lvt::broker
