#include "storage/journal/block_file.h"

#include "storage/journal/cache_choice.h"
#include "storage/posix_fs.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <random>

namespace lvt::storage {
namespace {

/// A file in memory that is as strict as Linux is with O_DIRECT.
class StrictFile final : public File {
public:
    explicit StrictFile(std::size_t size) : content(size, 'o') {}

    bool bypass_cache(bool wanted) override { return bypasses = wanted; }
    Result<std::size_t> read(std::uint64_t offset, char* to, std::size_t size) override {
        expect_aligned(offset, {to, size});
        ++reads;
        return offset < content.size() ? content.copy(to, size, offset) : 0;
    }
    Result<void> write(std::uint64_t offset, ByteView bytes) override {
        expect_aligned(offset, bytes);
        if (std::exchange(fails_next, false)) return Error{ErrorKind::no_space, "full"};
        content.replace(offset, bytes.size(), bytes);
        return {};
    }
    Result<void> sync_data() override { return {}; }
    Result<void> sync() override { return {}; }
    Result<void> allocate(std::uint64_t) override { return {}; }
    Result<void> truncate(std::uint64_t) override { return {}; }
    Result<void> release(std::uint64_t, std::uint64_t) override { return {}; }
    Result<std::uint64_t> size() override { return content.size(); }

    Bytes content;
    bool bypasses = false;
    bool fails_next = false;
    int reads = 0;

private:
    void expect_aligned(std::uint64_t offset, ByteView bytes) const {
        const auto address = reinterpret_cast<std::uintptr_t>(bytes.data());
        EXPECT_TRUE(!bypasses || (offset | bytes.size() | address) % kBlockBytes == 0);
    }
};

constexpr std::size_t kBlockFileBytes = std::size_t{16} << 20;

Bytes read_back(File& file, std::uint64_t offset, std::size_t size) {
    Bytes out(size, '?');
    out.resize(file.read(offset, out.data(), size).value());
    return out;
}

/// Fills most of the file from its start, in writes of up to 3 MB. Answers what it has written.
Bytes append_at_random(File& file, std::mt19937_64& random) {
    Bytes all;
    while (all.size() < kBlockFileBytes / 2) {
        Bytes more(random() % (random() % 20 == 0 ? 3 << 20 : 3 * kBlockBytes), '\0');
        if (random() % 4 == 0) more.resize(kBlockBytes - all.size() % kBlockBytes);
        for (std::size_t i = 0; i < more.size(); i += 61) more[i] = static_cast<char>(random());
        const std::size_t split = random() % (more.size() + 1);
        const std::array parts{ByteView(more).substr(0, split), ByteView(more).substr(split)};
        EXPECT_TRUE(file.write_parts(all.size(), parts).has_value());
        all += more;
    }
    return all;
}

class BlockFileTest : public testing::Test {
protected:
    StrictFile* disk = new StrictFile(kBlockFileBytes);
    BlockFile file{std::unique_ptr<File>(disk)};
    std::mt19937_64 random{1};
};

TEST_F(BlockFileTest, AppendsOfAnySizeNeedNoReadAndComeBack) {
    ASSERT_TRUE(file.bypass_cache(true));
    const Bytes all = append_at_random(file, random);
    EXPECT_EQ(disk->reads, 0);
    EXPECT_TRUE(disk->content.starts_with(all));
    EXPECT_TRUE(read_back(file, 1, all.size() - 1) == all.substr(1));
    for (int i = 0; i < 200; ++i) {
        const std::size_t offset = random() % all.size();
        const Bytes expected = all.substr(offset, random() % (3 * kBlockBytes));
        EXPECT_TRUE(read_back(file, offset, expected.size()) == expected) << offset;
    }
}

TEST_F(BlockFileTest, AWriteKeepsWhatIsBeforeItAndClearsTheRestOfItsBlock) {
    ASSERT_TRUE(file.bypass_cache(true));
    ASSERT_TRUE(file.write(kBlockBytes + 2, "new").has_value());
    EXPECT_EQ(read_back(file, kBlockBytes - 1, 8), ByteView("ooonew\0\0", 8));
    EXPECT_EQ(read_back(file, 2 * kBlockBytes - 1, 2), ByteView("\0o", 2));
}

TEST_F(BlockFileTest, AFailedWriteCanBeTriedAgain) {
    ASSERT_TRUE(file.bypass_cache(true));
    ASSERT_TRUE(file.write(0, "first").has_value());
    disk->fails_next = true;
    EXPECT_TRUE(file.write(5, "second").has_error());
    ASSERT_TRUE(file.write(5, "second").has_value());
    EXPECT_EQ(read_back(file, 0, 11), "firstsecond");
}

TEST_F(BlockFileTest, AReadEndsWithTheFile) {
    ASSERT_TRUE(file.bypass_cache(true));
    EXPECT_EQ(read_back(file, kBlockFileBytes - 3, 10), "ooo");
    EXPECT_EQ(read_back(file, kBlockFileBytes + 3, 10), "");
}

TEST_F(BlockFileTest, AFileThatEndsInsideABlockKeepsTheCache) {
    disk->content.resize(kBlockBytes + 8);
    EXPECT_FALSE(file.bypass_cache(true));
    ASSERT_TRUE(file.write(0, "a").has_value());
    EXPECT_EQ(read_back(file, 0, 2), "ao");
}

TEST_F(BlockFileTest, TheMachinesCacheSeesWhatWasWrittenPastIt) {
    Bytes directory = testing::TempDir() + "leveret-blocks-XXXXXX";
    ASSERT_NE(::mkdtemp(directory.data()), nullptr);
    PosixFs fs;
    BlockFile real(fs.open(Path(directory) / "file", OpenMode::create).value());
    ASSERT_TRUE(real.allocate(kBlockFileBytes).has_value());
    // A segment is used again and again, each time in either way. A file system may refuse.
    for (const bool bypass : {false, true, true, false}) {
        real.bypass_cache(bypass);
        const Bytes all = append_at_random(real, random);
        ASSERT_TRUE(real.sync_data().has_value());
        EXPECT_TRUE(read_back(real, 0, all.size()) == all);
        const auto cached = fs.open(Path(directory) / "file", OpenMode::read).value();
        EXPECT_TRUE(read_back(*cached, 0, all.size()) == all);
    }
    std::filesystem::remove_all(directory);
}

TEST(CacheChoice, BypassesTheCacheWhileLittleIsRead) {
    CacheChoice choice;
    EXPECT_FALSE(choice.begin_segment());
    choice.count_written(1000, true);
    choice.count_written(100, false);
    EXPECT_TRUE(choice.begin_segment());
    choice.count_written(1000, true);
    choice.count_read(500);
    EXPECT_FALSE(choice.begin_segment());
    choice.count_written(1000, true);
    EXPECT_TRUE(choice.begin_segment());
    choice.count_written(1000, true);
    choice.count_written(1000, false);
    EXPECT_FALSE(choice.begin_segment());
}

}  // namespace
}  // namespace lvt::storage
