// PosixFs on a disk with bad blocks, which bad_blocks.c simulates below libc's calls.
#include "storage/bad_blocks.h"

#include "protocol/base/random.h"
#include "storage/durable_file.h"
#include "storage/journal/block_file.h"
#include "storage/posix_fs.h"
#include "tests/storage/damage.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>

extern "C" void fail_next_reads(int count);

namespace lvt::storage {
namespace {

/// The file has four blocks, of which the last is short.
class BadBlocks : public testing::Test {
protected:
    BadBlocks() {
        Bytes name = (std::filesystem::temp_directory_path() / "leveret-blocks-XXXXXX").string();
        EXPECT_NE(::mkdtemp(name.data()), nullptr);
        path_ = Path(name) / "file";
        EXPECT_TRUE(store_file(fs_, path_, expected_).has_value());
        file_ = fs_.open(path_, OpenMode::existing).value();
    }
    ~BadBlocks() override { std::filesystem::remove_all(path_.parent_path()); }

    void spoil(std::size_t block) {
        damage_file(Damage::bad_block, path_, block * kBlockBytes);
        const std::size_t size = std::min(kBlockBytes, expected_.size() - block * kBlockBytes);
        expected_.replace(block * kBlockBytes, size, size, kBadBlockFiller);
    }
    Result<std::optional<Bytes>> content() { return peek_file(fs_, path_, UINT64_MAX); }

    PosixFs fs_;
    Path path_;
    Bytes expected_ = SeededRandom(1).bytes(3 * kBlockBytes + 100);
    std::unique_ptr<File> file_;
};

TEST_F(BadBlocks, AReadThatFailsAFewTimesIsNoDamage) {
    fail_next_reads(10);
    EXPECT_TRUE(content().value() == expected_);
}

TEST_F(BadBlocks, AReadThatKeepsFailingIsDamageAndNamesTheBlock) {
    spoil(2);
    const Error error = content().error();
    EXPECT_EQ(error.kind, ErrorKind::corrupt);
    EXPECT_EQ(
        error.message,
        path_.string() +
            " is damaged: the block at offset 8192 cannot be read (Input/output error)");
}

TEST_F(BadBlocks, AFileThatCannotBeOpenedAgainIsNotTakenForDamaged) {
    spoil(0);
    ASSERT_TRUE(fs_.remove(path_).has_value());
    char byte = 0;
    EXPECT_NE(file_->read(0, &byte, 1).error().kind, ErrorKind::corrupt);
}

TEST_F(BadBlocks, AnotherErrorDuringTheRetriesIsNoDamage) {
    Bytes to(10, '\0');
    const auto refuse = [](std::uint64_t, char*) { return ENOMEM; };
    EXPECT_EQ(reread_blocks(path_, 0, to, refuse).error().kind, ErrorKind::io);
}

TEST_F(BadBlocks, TheNeighboursAreReadUpToTheEndOfTheFile) {
    spoil(1);
    Bytes read(5 * kBlockBytes, '\0');
    read.resize(read_past_damage(*file_, 10, read).value());
    EXPECT_TRUE(read == expected_.substr(10));
}

TEST_F(BadBlocks, TheNeighboursAreReadWithoutThePageCacheToo) {
    spoil(1);
    ASSERT_TRUE(file_->truncate(3 * kBlockBytes).has_value());
    BlockFile direct(std::move(file_));
    direct.bypass_cache(true);
    Bytes read(2 * kBlockBytes, '\0');
    EXPECT_EQ(direct.read(10, read.data(), read.size()).error().kind, ErrorKind::corrupt);
    EXPECT_TRUE(read == expected_.substr(10, read.size()));
}

TEST_F(BadBlocks, AWriteToAPartReplacesTheBlockAndKeepsItsNeighbours) {
    spoil(1);
    const std::array<ByteView, 2> parts{"first", "second"};
    ASSERT_TRUE(file_->write_parts(kBlockBytes - 7, parts).has_value());
    EXPECT_TRUE(content().value() == expected_.replace(kBlockBytes - 7, 11, "firstsecond"));
}

TEST_F(BadBlocks, AWriteToTheLastBlockKeepsTheSize) {
    spoil(3);
    ASSERT_TRUE(file_->write(3 * kBlockBytes, "new").has_value());
    EXPECT_TRUE(content().value() == expected_.replace(3 * kBlockBytes, 3, "new"));
}

TEST_F(BadBlocks, AFileCanBeCutWithinOne) {
    spoil(1);
    ASSERT_TRUE(file_->truncate(kBlockBytes + 50).has_value());
    EXPECT_TRUE(content().value() == expected_.substr(0, kBlockBytes + 50));
}

}  // namespace
}  // namespace lvt::storage
