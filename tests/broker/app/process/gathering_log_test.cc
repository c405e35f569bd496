#include "broker/app/process/gathering_log.h"

#include <gtest/gtest.h>

#include <atomic>
#include <optional>

namespace lvt::broker {
namespace {

using std::chrono::microseconds;

class KeptLines final : public TimedLogSink {
public:
    using Lines = std::vector<std::pair<microseconds, std::string>>;

    microseconds now() const override { return time; }
    bool enabled(LogLevel) const override { return true; }
    void write_all(std::span<const Line> lines) override {
        const std::lock_guard lock(mutex_);
        for (const Line& line : lines) lines_.emplace_back(line.time, line.text);
        written_.notify_one();
    }
    /// When there are so many.
    Lines lines(std::size_t count = 0) {
        std::unique_lock lock(mutex_);
        written_.wait(lock, [&] { return lines_.size() >= count; });
        return lines_;
    }

    microseconds time = std::chrono::hours(1);

private:
    std::mutex mutex_;
    std::condition_variable written_;
    Lines lines_;
};

class GatheringLogTest : public testing::Test {
protected:
    static constexpr std::size_t kAtOnce = GatheringLog::kFloodLines;

    void say(std::size_t count, microseconds apart = microseconds(1)) {
        for (; count > 0; --count) {
            kept.time += apart;
            said.emplace_back(kept.time, std::to_string(said.size()));
            log->write(LogLevel::info, said.back().second);
        }
    }

    KeptLines kept;
    KeptLines::Lines said;
    std::optional<GatheringLog> log{std::in_place, kept, std::chrono::hours(1)};
};

TEST_F(GatheringLogTest, LinesThatComeSeldomAreWrittenAtOnce) {
    say(200, Milliseconds(100));
    EXPECT_EQ(kept.lines(), said);
}

TEST_F(GatheringLogTest, AWarningIsWrittenAtOnceBehindAllThatWaits) {
    say(kAtOnce + 10);
    EXPECT_EQ(kept.lines().size(), kAtOnce);
    log->write(LogLevel::warning, "look");
    said.emplace_back(kept.time, "look");
    EXPECT_EQ(kept.lines(), said);
}

TEST_F(GatheringLogTest, AFloodIsWrittenAfterTheDelay) {
    log.emplace(kept, Milliseconds(1));
    say(10 * kAtOnce);
    EXPECT_EQ(kept.lines(said.size()), said);
}

TEST_F(GatheringLogTest, WhatWaitsIsBoundedAndWrittenAtTheEnd) {
    say(3 * GatheringLog::kWaitingMax);
    EXPECT_GE(kept.lines().size(), 2 * GatheringLog::kWaitingMax);
    log.reset();
    EXPECT_EQ(kept.lines(), said);
}

TEST_F(GatheringLogTest, AFloodEnds) {
    say(2 * kAtOnce);
    say(1, std::chrono::seconds(2));
    EXPECT_EQ(kept.lines(), said);
}

}  // namespace
}  // namespace lvt::broker
