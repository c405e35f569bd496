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
         [&] {
             ++checks;
             return false;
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
         [&] { return ++checks > 1; }});
    loop.run();
    EXPECT_TRUE(told.disk);
    EXPECT_EQ(checks, 2);
}

/// A quota may be used up although the volume has room.
TEST(ResourceWatch, MeasuresAFullVolumeBetweenItsChecks) {
    EventLoop loop;
    const SystemClock clock;
    NullLogSink log;
    int checks = 0;
    int measurements = 0;
    ResourceWatch::Hooks hooks;
    hooks.anyone_connected = [] { return false; };
    hooks.before_check = [&] { ++checks; };
    hooks.store_is_full = hooks.store_lacks_spare = [] { return true; };
    hooks.store_usable_bytes = [&] { return std::uint64_t{1} << (20 + ++measurements); };
    hooks.on_alarm = [&](AlarmState) {
        if (measurements == 5) loop.stop();
    };
    ResourceWatch watch({}, loop, clock, log, hooks);
    loop.run();
    EXPECT_EQ(watch.alarm().disk_usable_bytes, std::uint64_t{1} << 25);
    EXPECT_LT(checks, measurements);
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
         [] { return true; }});
    watch.wake();
    loop.run();
    EXPECT_TRUE(told.disk);
    EXPECT_FALSE(told.memory);
}

}  // namespace
}  // namespace lvt::broker
