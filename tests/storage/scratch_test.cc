#include "storage/scratch/scratch.h"

#include "protocol/base/random.h"
#include "tests/storage/faulty_fs.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

class ScratchTest : public testing::Test {
protected:
    ScratchTest() {
        EXPECT_TRUE(fs.make_directory("/d").has_value());
        scratch.start(
            {[this](Page page) {
                 const std::lock_guard lock(mutex);
                 pages[page.id] = Bytes(page.bytes);
                 changed.notify_all();
             },
             [this](std::uint64_t bytes) {
                 const std::lock_guard lock(mutex);
                 settled += bytes;
                 changed.notify_all();
             },
             [this](Error error) {
                 const std::lock_guard lock(mutex);
                 failure = std::move(error);
                 changed.notify_all();
             }});
    }
    ~ScratchTest() override {
        scratch.stop();
        EXPECT_FALSE(failure) << failure.value_or(Error{}).message;
    }

    Bytes take(std::uint64_t id, bool drops = true) {
        scratch.take(PageId(id));
        std::unique_lock lock(mutex);
        changed.wait(lock, [&] { return pages.contains(PageId(id)); });
        if (drops) scratch.drop(PageId(id));
        return pages.extract(PageId(id)).mapped();
    }
    void wait_until_settled(std::uint64_t bytes) {
        std::unique_lock lock(mutex);
        changed.wait(lock, [&] { return settled == bytes; });
    }

    FaultyFs fs;
    NullLogSink log;
    Scratch scratch{fs, "/d/scratch", log};
    std::mutex mutex;
    std::condition_variable changed;
    std::map<PageId, Bytes> pages;
    std::uint64_t settled = 0;
    std::optional<Error> failure;
};

TEST_F(ScratchTest, GivesBackWhatWasWrittenInAnyOrder) {
    for (std::uint64_t id = 1; id <= 50; ++id) scratch.write(PageId(id), Bytes(id * 100, 'a'));
    scratch.drop(PageId(7));
    for (std::uint64_t id = 50; id >= 1; --id) {
        if (id == 7) continue;
        EXPECT_EQ(take(id), Bytes(id * 100, 'a'));
    }
    wait_until_settled(100 * 50 * 51 / 2);
    scratch.write(PageId(51), Bytes("anew"));
    EXPECT_EQ(take(51), "anew");
}

TEST_F(ScratchTest, ADamagedPageIsNotReturned) {
    for (std::uint64_t id = 1; id <= 4; ++id) scratch.write(PageId(id), Bytes(1000, 'a'));
    wait_until_settled(4000);
    fs.damage(Damage::wrong_bytes, "/d/scratch", kBlockBytes + 999);
    fs.damage(Damage::bad_block, "/d/scratch", 2 * kBlockBytes);
    EXPECT_EQ(take(1), Bytes(1000, 'a'));
    EXPECT_EQ(take(4), Bytes(1000, 'a'));
    EXPECT_EQ(take(2), "");
    EXPECT_EQ(take(3), "");
}

TEST_F(ScratchTest, ABacklogThatNeverEmptiesKeepsTheFileSmall) {
    constexpr std::uint64_t kBacklog = 20;
    constexpr std::uint64_t kLargest = 8 * kBlockBytes;
    SeededRandom random(1);
    std::map<std::uint64_t, Bytes> backlog;
    std::uint64_t written = 0;
    for (std::uint64_t id = 1; id <= 500; ++id) {
        const Bytes& page = backlog[id] = random.bytes(1 + random.next() % kLargest);
        scratch.write(PageId(id), Bytes(page));
        wait_until_settled(written += page.size());
        ASSERT_LE(*fs.open("/d/scratch", OpenMode::read).value()->size(), kBacklog * kLargest);
        if (backlog.size() < kBacklog) continue;
        const auto leaving = backlog.extract(std::next(backlog.begin(), id % 3 == 0 ? 5 : 0));
        ASSERT_TRUE(take(leaving.key()) == leaving.mapped()) << id;
    }
}

TEST(FreeSpace, JoinsGapsAndShrinksWhenItsEndIsReleased) {
    FreeSpace space;
    for (std::uint64_t at = 0; at < 50; at += 10) EXPECT_EQ(space.take(10), at);
    for (const std::uint64_t at : {10u, 30u, 20u}) space.release(at, 10);
    EXPECT_EQ(space.take(31), 50u);
    EXPECT_EQ(space.take(25), 10u);
    space.release(50, 31);
    space.release(40, 10);
    EXPECT_EQ(space.end(), 35u);
}

TEST_F(ScratchTest, ATruncatedPageIsNotReturned) {
    scratch.write(PageId(1), Bytes(1000, '\0'));
    wait_until_settled(1000);
    ASSERT_TRUE(fs.open("/d/scratch", OpenMode::existing).value()->truncate(999).has_value());
    EXPECT_EQ(take(1), "");
}

TEST_F(ScratchTest, AnEmptyFileGoesAtTheEnd) {
    scratch.write(PageId(1), Bytes("page"));
    wait_until_settled(4);
    EXPECT_EQ(take(1, false), "page");
    EXPECT_EQ(take(1), "page");
    while (*fs.open("/d/scratch", OpenMode::read).value()->size() > 0) std::this_thread::yield();
    scratch.stop();
    EXPECT_FALSE(*fs.exists("/d/scratch"));
}

TEST_F(ScratchTest, WhatIsLeftOfItGoesAtTheNextStart) {
    scratch.write(PageId(1), Bytes("page"));
    wait_until_settled(4);
    scratch.stop();
    EXPECT_TRUE(*fs.exists("/d/scratch"));
    Scratch next(fs, "/d/scratch", log);
    next.start({[](Page) {}, [](std::uint64_t) {}, [](Error error) { FAIL() << error.message; }});
    while (*fs.exists("/d/scratch")) std::this_thread::yield();
    scratch.stop();
}

TEST_F(ScratchTest, OnAFullDiskAPageStaysInMemoryUntilThereIsSpace) {
    fs.set_capacity(1000);
    scratch.write(PageId(1), Bytes(5000, 'x'));
    scratch.write(PageId(2), Bytes(10, 'y'));
    EXPECT_EQ(take(2), Bytes(10, 'y'));
    EXPECT_EQ(take(1), Bytes(5000, 'x'));
    scratch.write(PageId(3), Bytes(5000, 'z'));
    fs.set_capacity(1'000'000);
    wait_until_settled(5000 + 10 + 5000);
    EXPECT_EQ(take(3), Bytes(5000, 'z'));
}

}  // namespace
}  // namespace lvt::storage
