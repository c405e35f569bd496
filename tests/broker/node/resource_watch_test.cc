#include "broker/node/resource_watch.h"

#include <gtest/gtest.h>

#include <vector>

namespace lvt::broker {
namespace {

TEST(ResourceWatch, TellsOfMemoryAndDiskAndWatchesOnWhileAnAlarmIsOn) {
    EventLoop loop;
    SystemClock clock;
    NullLogSink log;
    std::vector<AlarmState> told;
    // No process has less than one octet of memory, and no disk has that much free.
    ResourceWatch watch(
        {1, ~std::uint64_t{0} / 2, 0, "/tmp"},
        loop,
        clock,
        log,
        {[] { return false; },
         [&](AlarmState alarm) {
             told.push_back(alarm);
             loop.stop();
         }});
    watch.wake();
    loop.run();
    ASSERT_EQ(told.size(), 1u);
    EXPECT_TRUE(told.front().memory);
    EXPECT_TRUE(told.front().disk);
    EXPECT_EQ(watch.alarm(), told.front());
}

TEST(ResourceWatch, LooksAtOnceWhereMuchWasRead) {
    EventLoop loop;
    SystemClock clock;
    NullLogSink log;
    int checks = 0;
    ResourceWatch watch(
        {},
        loop,
        clock,
        log,
        {[] { return true; },
         [](AlarmState) {},
         nullptr,
         [&](std::uint64_t) {
             ++checks;
             return UINT64_MAX;
         }});
    int checks_before = 0;
    loop.post([&] {
        checks_before = checks;
        watch.count_read(std::size_t{1} << 30);
        loop.post([&] { loop.stop(); });
    });
    loop.run();
    EXPECT_GT(checks, checks_before);
}

TEST(ResourceWatch, KeepsCheckingWhenNoClientIsConnected) {
    EventLoop loop;
    const SystemClock clock;
    NullLogSink log;
    int checks = 0;
    AlarmState told;
    ResourceWatch watch(
        {},
        loop,
        clock,
        log,
        {[] { return false; },
         [&](AlarmState alarm) {
             told = alarm;
             loop.stop();
         },
         nullptr,
         [&](std::uint64_t) { return ++checks > 1 ? 0 : UINT64_MAX; }});
    loop.run();
    EXPECT_TRUE(told.disk);
    EXPECT_EQ(checks, 2);
}

TEST(ResourceWatch, AStoreWithoutRoomIsTheDiskAlarm) {
    EventLoop loop;
    SystemClock clock;
    NullLogSink log;
    AlarmState told;
    ResourceWatch watch(
        {},
        loop,
        clock,
        log,
        {[] { return false; },
         [&](AlarmState alarm) {
             told = alarm;
             loop.stop();
         },
         nullptr,
         [](std::uint64_t) { return std::uint64_t{0}; }});
    watch.wake();
    loop.run();
    EXPECT_TRUE(told.disk);
    EXPECT_FALSE(told.memory);
}

}  // namespace
}  // namespace lvt::broker
