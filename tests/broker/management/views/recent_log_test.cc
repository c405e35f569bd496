#include "broker/management/views/recent_log.h"

#include "protocol/base/log_text.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// Takes lines of one level and above.
class Taker final : public LogSink {
public:
    explicit Taker(LogLevel least) : least_(least) {}
    void write(LogLevel, std::string_view line) override { lines.emplace_back(line); }
    bool enabled(LogLevel level) const override { return level >= least_; }

    std::vector<std::string> lines;

private:
    LogLevel least_;
};

std::vector<std::string> texts(const RecentLog::Excerpt& excerpt) {
    std::vector<std::string> out;
    out.reserve(excerpt.lines.size());
    for (const RecentLog::Line& line : excerpt.lines) out.push_back(line.text);
    return out;
}

using Texts = std::vector<std::string>;

class RecentLogTest : public testing::Test {
protected:
    ManualClock clock_;
    Taker next_{LogLevel::warning};
    RecentLog log_{next_, clock_};
};

TEST_F(RecentLogTest, KeepsWhatTheOtherLogDoesNotTake) {
    log_.log(LogLevel::debug, "{}", "chatter");
    log_.log(LogLevel::info, "{}", "a");
    log_.log(LogLevel::warning, "{}", "b");
    EXPECT_EQ(next_.lines, Texts{"b"});
    EXPECT_EQ(texts(log_.lines_after(0)), (Texts{"a", "b"}));
}

TEST_F(RecentLogTest, GoesOnBehindAPosition) {
    log_.write(LogLevel::info, "a");
    const auto first = log_.lines_after(0);
    EXPECT_EQ(first.lines.at(0).position, 1'700'000'000'000'000u);
    log_.write(LogLevel::info, "b");
    clock_.advance(Milliseconds{5});
    log_.write(LogLevel::error, "c");
    const auto more = log_.lines_after(first.end);
    EXPECT_EQ(texts(more), (Texts{"b", "c"}));
    EXPECT_EQ(more.lines.at(0).position, first.end + 1);
    EXPECT_EQ(more.end, 1'700'000'000'005'000u);
    EXPECT_TRUE(log_.lines_after(more.end).lines.empty());
    EXPECT_EQ(log_.lines_after(more.end).end, more.end);
}

TEST_F(RecentLogTest, APositionThatIsYetToComeIsAnotherLifes) {
    log_.write(LogLevel::info, "a");
    EXPECT_EQ(texts(log_.lines_after(~std::uint64_t{0})), Texts{"a"});
}

TEST_F(RecentLogTest, LetsTheOldestGo) {
    log_.write(LogLevel::info, "first");
    const std::uint64_t seen = log_.lines_after(0).end;
    for (std::size_t i = 0; i < RecentLog::kLinesMax; ++i) log_.write(LogLevel::info, "x");
    EXPECT_EQ(log_.lines_after(0).lines.size(), RecentLog::kLinesMax);
    EXPECT_FALSE(log_.lines_after(seen).has_gap);
    log_.write(LogLevel::info, "x");
    EXPECT_TRUE(log_.lines_after(seen).has_gap);
    EXPECT_FALSE(log_.lines_after(0).has_gap);

    const std::string longest(kLogLineMax, 'y');
    for (std::size_t i = 0; i < RecentLog::kLinesMax; ++i) log_.write(LogLevel::info, longest);
    EXPECT_LE(log_.lines_after(0).lines.size() * kLogLineMax, RecentLog::kBytesMax);
    EXPECT_GT(log_.lines_after(0).lines.size(), 100u);
}

TEST_F(RecentLogTest, LinesAreText) {
    log_.write(LogLevel::info, "a\nb\xff\x1b");
    EXPECT_EQ(texts(log_.lines_after(0)), Texts{R"(a\nb\xff\x1b)"});
}

}  // namespace
}  // namespace lvt::broker
