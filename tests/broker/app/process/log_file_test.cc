#include "broker/app/process/log_file.h"

#include "broker/config/host/text_file.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>
#include <cstdlib>
#include <vector>

namespace lvt::broker {
namespace {

namespace fs = std::filesystem;

class LogFileTest : public testing::Test {
protected:
    LogFileTest() {
        std::string name = fs::temp_directory_path() / "leveret-log-XXXXXX";
        directory_ = ::mkdtemp(name.data());
        path_ = directory_ / "x.log";
    }
    ~LogFileTest() override { fs::remove_all(directory_); }

    LogFile open(const fs::path& path) {
        auto file =
            LogFile::open(path, [this](const std::string& line) { complaints_.push_back(line); });
        EXPECT_TRUE(file.has_value());
        return std::move(*file);
    }
    static std::string text(const fs::path& path) { return read_text_file(path, 1 << 20).value(); }

    fs::path directory_;
    fs::path path_;
    std::vector<std::string> complaints_;
};

TEST_F(LogFileTest, SaysOnceThatTheVolumeIsFull) {
    LogFile file = open("/dev/full");
    for (int i = 0; i < 3; ++i) file.append("line\n");
    EXPECT_EQ(file.missing(), 3u);
    ASSERT_EQ(complaints_.size(), 1u);
    EXPECT_EQ(
        complaints_[0],
        "log.file: /dev/full: No space left on device; the broker continues without it, and each "
        "line retries");
}

TEST_F(LogFileTest, GoesOnBehindALineThatWasWrittenInPart) {
    rlimit limit{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &limit), 0);
    const auto before = std::signal(SIGXFSZ, SIG_IGN);
    LogFile file = open(path_);
    file.append("one\n");
    const rlimit small{6, limit.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &small);
    file.append("two\n");
    file.append("three\n", "gap\n");
    ::setrlimit(RLIMIT_FSIZE, &limit);
    (void)std::signal(SIGXFSZ, before);
    EXPECT_EQ(file.missing(), 2u);
    file.append("four\n", "gap\n");
    EXPECT_EQ(text(path_), "one\ntw\ngap\nfour\n");
    EXPECT_EQ(file.missing(), 0u);
    ASSERT_EQ(complaints_.size(), 2u);
    EXPECT_EQ(
        complaints_[1], "log.file: " + path_.string() + " is written again; 2 lines are missing");
}

TEST_F(LogFileTest, KeepsTheOldFileUntilTheNewOneCanBeOpened) {
    LogFile file = open(path_);
    const fs::path rotated = directory_ / "x.log.1";
    fs::rename(path_, rotated);
    fs::create_directory(path_);
    file.reopen();
    file.append("old\n");
    file.append("old\n");
    EXPECT_EQ(text(rotated), "old\nold\n");
    EXPECT_EQ(complaints_.size(), 1u);
    fs::remove(path_);
    file.append("new\n");
    EXPECT_EQ(text(path_), "new\n");
    EXPECT_EQ(text(rotated), "old\nold\n");
}

TEST_F(LogFileTest, MakesItsDirectory) {
    open(directory_ / "a" / "b" / "x.log").append("line\n");
    EXPECT_EQ(text(directory_ / "a" / "b" / "x.log"), "line\n");
}

}  // namespace
}  // namespace lvt::broker
