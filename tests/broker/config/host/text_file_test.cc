#include "broker/config/host/text_file.h"

#include "protocol/base/owned_fd.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

namespace lvt::broker {
namespace {

class TextFileTest : public testing::Test {
protected:
    void SetUp() override {
        char name[] = "/tmp/text-file-XXXXXX";
        ASSERT_NE(::mkdtemp(name), nullptr);
        directory = name;
        file = directory / "file";
    }
    void TearDown() override { std::filesystem::remove_all(directory); }

    std::filesystem::path directory;
    std::filesystem::path file;
};

TEST_F(TextFileTest, AFileAboveTheLimitIsRefusedWithBothSizes) {
    std::ofstream(file) << "12345";
    EXPECT_EQ(read_text_file(file, 5).value(), "12345");
    EXPECT_EQ(
        read_text_file(file, 4).error().message,
        file.string() + ": a file of 5 bytes, above the limit of 4 bytes");
}

TEST_F(TextFileTest, ADeviceThatNeverEndsIsRefused) {
    EXPECT_EQ(
        read_text_file("/dev/zero", 100'000).error().message,
        "/dev/zero: a device with more than the limit of 100000 bytes");
    EXPECT_EQ(read_text_file("/dev/null", 10).value(), "");
}

TEST_F(TextFileTest, APipeThatNobodyWritesToIsRefused) {
    ASSERT_EQ(::mkfifo(file.c_str(), 0600), 0);
    EXPECT_EQ(
        read_text_file(file, 10, Milliseconds(1)).error().message,
        file.string() + ": a pipe that did not end within 1 ms");
}

TEST_F(TextFileTest, WhatAShellMadeOfACommandIsRead) {
    int ends[2] = {-1, -1};
    ASSERT_EQ(::pipe2(ends, O_CLOEXEC), 0);
    const OwnedFd reader(ends[0]);
    {
        const OwnedFd writer(ends[1]);
        ASSERT_EQ(::write(writer.get(), "text", 4), 4);
    }
    EXPECT_EQ(read_text_file("/dev/fd/" + std::to_string(reader.get()), 10).value(), "text");
}

}  // namespace
}  // namespace lvt::broker
