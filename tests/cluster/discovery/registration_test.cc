#include "cluster/discovery/registration.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

namespace lvt::discovery {
namespace {

constexpr Milliseconds kSecond{1000};

/// A service where a registration lapses 60 s after its last renewal. The test is its clock.
class LapsingService final : public PeerDiscovery {
public:
    std::string_view name() const override { return "service"; }
    DiscoveryResult<PeerList> list() override { return PeerList{}; }
    bool supports_registration() const override { return true; }
    DiscoveryResult<void> register_node() override { return renewed(); }
    DiscoveryResult<void> unregister_node() override {
        until.reset();
        return {};
    }
    std::optional<Milliseconds> maintenance_interval() const override { return 20 * kSecond; }
    DiscoveryResult<void> maintain() override { return renewed(); }
    bool supports_mark() const override { return true; }
    DiscoveryResult<std::string> create_mark(std::string_view wanted) override {
        if (!mark) mark = wanted;
        return *mark;
    }
    DiscoveryResult<std::optional<std::string>> read_mark() override { return mark; }

    DiscoveryResult<void> renewed() {
        ++asked;
        if (down) return transient("it is down");
        until = now + 60 * kSecond;
        return {};
    }
    bool knows() const { return until && now < *until; }

    Milliseconds now{5000};
    std::optional<Milliseconds> until;
    bool down = false;
    int asked = 0;
    std::optional<std::string> mark;
};

class LoggedLines final : public LogSink {
public:
    void write(LogLevel, std::string_view line) override { all.emplace_back(line); }
    bool enabled(LogLevel) const override { return true; }
    int count(std::string_view part) const {
        return static_cast<int>(std::ranges::count_if(
            all, [&](const auto& line) { return line.find(part) != std::string::npos; }));
    }
    std::vector<std::string> all;
};

class RegistrationTest : public testing::Test {
protected:
    /// As DiscoveryThread does, with a listing every second.
    void live(int seconds) {
        for (int i = 0; i < seconds; ++i) {
            service.now += kSecond;
            if (const auto due = registration.deadline(); due && service.now >= *due)
                registration.renew(service.now);
            (void)registration.begin(service.now);
        }
    }

    LapsingService service;
    LoggedLines log;
    Registration registration{service, true, log};
};

TEST_F(RegistrationTest, NeverLapsesWhateverElseIsAsked) {
    ASSERT_TRUE(registration.begin(service.now).has_value());
    for (int i = 0; i < 300; ++i) {
        live(1);
        ASSERT_TRUE(service.knows()) << i;
    }
    EXPECT_LT(service.asked, 20);
}

TEST_F(RegistrationTest, AFailureIsTriedAgainBeforeItLapses) {
    ASSERT_TRUE(registration.begin(service.now).has_value());
    live(15);
    service.down = true;
    live(40);
    service.down = false;
    live(5);
    EXPECT_TRUE(service.knows());
    EXPECT_EQ(log.count("it is down"), 1);
    service.down = true;
    live(200);
    EXPECT_LE(log.count("it is down"), 5);
    service.down = false;
    live(5);
    EXPECT_TRUE(service.knows());
}

TEST_F(RegistrationTest, TheFirstOneIsTriedAgainByItselfToo) {
    service.down = true;
    EXPECT_TRUE(registration.begin(service.now).has_error());
    service.down = false;
    service.now = *registration.deadline();
    registration.renew(service.now);
    EXPECT_TRUE(service.knows());
}

TEST_F(RegistrationTest, TheMarkIsWrittenWhereTheServiceHasNone) {
    registration.keep_mark("01 rabbit@a");
    ASSERT_TRUE(registration.begin(service.now).has_value());
    live(20);
    EXPECT_EQ(service.mark, "01 rabbit@a");
    service.mark.reset();
    live(20);
    EXPECT_EQ(service.mark, "01 rabbit@a");
    service.mark = "02 rabbit@b";
    live(40);
    EXPECT_EQ(service.mark, "02 rabbit@b");
    EXPECT_EQ(log.count("the mark there is of cluster 02"), 1);
    EXPECT_TRUE(service.knows());
}

TEST_F(RegistrationTest, EndsWithItsNode) {
    ASSERT_TRUE(registration.begin(service.now).has_value());
    registration.end();
    EXPECT_FALSE(service.knows());
    EXPECT_FALSE(registration.deadline());
}

TEST_F(RegistrationTest, TheServiceIsToldNothingWhereThatIsNotWanted) {
    Registration silent(service, false, log);
    EXPECT_TRUE(silent.begin(service.now).has_value());
    EXPECT_FALSE(silent.deadline());
    EXPECT_FALSE(silent.keeps_marks());
    EXPECT_EQ(service.asked, 0);
}

}  // namespace
}  // namespace lvt::discovery
