// A journal with damage: what a start says would be lost, that it goes on without that where it may, and keeps the rest.

#include "storage/journal/segment_log.h"
#include "storage/record.h"
#include "tests/storage/faulty_fs.h"

#include <gtest/gtest.h>

#include <map>

namespace lvt::storage {
namespace {

const Path kDamagedDir = "/data/journal";
constexpr std::uint64_t kCommits = 40;
/// The block in the middle of a commit has no part of another one.
constexpr std::size_t kDamagedBytes = 8300;

Bytes record_of(std::uint64_t lsn) {
    RecordWriter out;
    const Target target{QueueUid{1}, lsn};
    MessageHeader header;
    header.published_at_ms = 1'700'000'000'000 + lsn * 1000;
    out.message({&target, 1}, header, Bytes(kDamagedBytes, static_cast<char>(lsn)), {});
    return out.take();
}

class Damaged : public testing::TestWithParam<Damage> {
protected:
    Damaged() {
        SegmentLog log(fs, options());
        EXPECT_TRUE(log.open(Lsn{0}, [](Lsn, ByteView) { return Result<void>(); }).has_value());
        for (std::uint64_t lsn = 1; lsn <= kCommits; ++lsn) {
            const SegmentLog::Commit commit{Lsn{lsn}, record_of(lsn)};
            EXPECT_TRUE(log.write({&commit, 1}, Lsn{lsn - 1}).has_value());
            EXPECT_TRUE(log.sync().has_value());
        }
    }

    static SegmentLogOptions options() { return {kDamagedDir, 128 << 10, 1 << 20, {}}; }

    /// Those that are there with what was written; the others have to be there and say nothing.
    Result<std::vector<std::uint64_t>> open(std::uint64_t applied = 0) {
        SegmentLog log(fs, options());
        std::vector<std::uint64_t> whole;
        std::uint64_t next = applied + 1;
        const auto visit = [&](Lsn lsn, ByteView record) -> Result<void> {
            EXPECT_EQ(lsn.value(), next++);
            if (record == record_of(lsn.value())) {
                whole.push_back(lsn.value());
                return {};
            }
            return for_each_entry(record, [](const RecordEntry& entry) -> Result<void> {
                const auto* const metadata = std::get_if<MetadataEntry>(&entry);
                EXPECT_TRUE(metadata != nullptr && metadata->version == 0);
                return {};
            });
        };
        const Result<Lsn> last = log.open(Lsn{applied}, visit);
        if (last.has_error()) return last.error();
        EXPECT_EQ(last->value() + 1, next);
        const auto none = [](Lsn, ByteView) { return Result<void>(); };
        EXPECT_TRUE(log.read(Lsn{applied}, *last, none).has_value());
        return whole;
    }

    /// The start names the commits as lost; with the permission that it asks for it finds all others, also after a power failure.
    void expect_lost(std::uint64_t first, std::uint64_t last) {
        const auto refused = open();
        ASSERT_TRUE(refused.has_error());
        EXPECT_EQ(refused.error().kind, ErrorKind::corrupt);
        const Path permission =
            kDamagedDir / ("without-" + std::to_string(first) + "-" + std::to_string(last));
        EXPECT_NE(refused.error().message.find(permission.string() + " "), std::string::npos)
            << refused.error().message;
        ASSERT_TRUE(fs.open(permission, OpenMode::create).has_value());
        for (int start = 0; start < 2; ++start) {
            const auto found = open();
            ASSERT_TRUE(found.has_value()) << found.error().message;
            std::vector<std::uint64_t> kept;
            for (std::uint64_t lsn = 1; lsn <= kCommits; ++lsn) {
                if (lsn < first || lsn > last) kept.push_back(lsn);
            }
            EXPECT_EQ(*found, kept);
            EXPECT_FALSE(fs.exists(permission).value());
            fs.restart(FaultyFs::Survival::synced);
        }
    }

    /// Where commit `lsn` begins in its segment, the first one of which is `first`.
    static std::uint64_t offset_of(std::uint64_t lsn, std::uint64_t first) {
        return kSegmentHeaderBytes + (lsn - first) * record_room(record_of(lsn).size());
    }

    static std::uint64_t middle_of(std::uint64_t lsn, std::uint64_t first) {
        return offset_of(lsn, first) + kDamagedBytes / 2;
    }

    void damage(const char* segment, std::uint64_t offset) {
        fs.damage(GetParam(), kDamagedDir / segment, offset);
    }
    static bool takes_whole_block() { return GetParam() == Damage::bad_block; }

    FaultyFs fs;
};

INSTANTIATE_TEST_SUITE_P(
    Journal, Damaged, testing::ValuesIn(kDamages), testing::PrintToStringParamName());

TEST_P(Damaged, OneCommit) {
    damage("segment-1", middle_of(5, 1));
    expect_lost(5, 5);
}

TEST_P(Damaged, SeveralCommitsInARow) {
    for (const std::uint64_t lsn : {5, 6, 7}) damage("segment-1", offset_of(lsn, 1) + 4);
    expect_lost(takes_whole_block() ? 4 : 5, 7);
}

TEST_P(Damaged, SaysFromWhenTheNextMessageIs) {
    damage("segment-1", middle_of(5, 1));
    EXPECT_NE(open().error().message.find("before 2023-11-14 22:13:26 UTC"), std::string::npos)
        << open().error().message;
}

TEST_P(Damaged, TheEndOfASegment) {
    damage("segment-1", middle_of(15, 1));
    expect_lost(15, 15);
}

TEST_P(Damaged, TwoPlacesAreAskedForOneAfterTheOther) {
    damage("segment-1", middle_of(5, 1));
    damage("segment-2", middle_of(20, 16));
    ASSERT_TRUE(fs.open(kDamagedDir / "without-5-5", OpenMode::create).has_value());
    EXPECT_NE(open().error().message.find("without-20-20"), std::string::npos);
    ASSERT_TRUE(fs.open(kDamagedDir / "without-20-20", OpenMode::create).has_value());
    EXPECT_EQ(open()->size(), kCommits - 2);
}

TEST_P(Damaged, AHeaderCostsAtMostTheCommitsInItsBlock) {
    if (takes_whole_block()) {
        damage("segment-2", 17);
        return expect_lost(16, 16);
    }
    for (const char* const name : {"segment-1", "segment-2", "segment-3"}) {
        damage(name, 17);
        const auto found = open();
        ASSERT_TRUE(found.has_value()) << name << ": " << found.error().message;
        EXPECT_EQ(found->size(), kCommits) << name;
    }
}

TEST_P(Damaged, AHeaderWithTheFirstCommits) {
    damage("segment-2", 17);
    damage("segment-2", middle_of(16, 16));
    damage("segment-2", middle_of(17, 16));
    expect_lost(16, 17);
}

TEST_P(Damaged, ASegmentThatIsGone) {
    ASSERT_TRUE(fs.remove(kDamagedDir / "segment-2").has_value());
    expect_lost(16, 30);
}

TEST_P(Damaged, TheFirstSegmentIsGone) {
    ASSERT_TRUE(fs.remove(kDamagedDir / "segment-1").has_value());
    expect_lost(1, 15);
}

TEST_P(Damaged, WhatHasBeenRetiredIsNoLoss) {
    damage("segment-1", middle_of(5, 1));
    const auto found = open(6);
    ASSERT_TRUE(found.has_value()) << found.error().message;
    EXPECT_EQ(found->size(), kCommits - 6);
}

TEST_P(Damaged, UnusedSpaceIsNoLoss) {
    damage("segment-3", middle_of(kCommits + 2, 31));
    EXPECT_EQ(open().value().size(), kCommits);
}

TEST_P(Damaged, OnlyWrongBytesInTheLastCommitPassForATornWrite) {
    damage("segment-3", middle_of(kCommits, 31));
    SegmentLog log(fs, options());
    const auto ignore = [](Lsn, ByteView) { return Result<void>(); };
    std::optional<bool> ends_at_bad_block;
    const auto accept = [&](Lsn, bool is_at_bad_block) {
        ends_at_bad_block = is_at_bad_block;
        return Result<void>();
    };
    EXPECT_EQ(log.open(Lsn{0}, ignore, accept).value(), Lsn{kCommits - 1});
    EXPECT_EQ(ends_at_bad_block, takes_whole_block());
}

TEST_P(Damaged, ARefusedEndStaysAsItIs) {
    damage("segment-3", middle_of(kCommits, 31));
    const auto sizes = [&] {
        std::map<std::string, std::uint64_t> all;
        for (const auto names = fs.list(kDamagedDir); const std::string& name : *names)
            all[name] = fs.open(kDamagedDir / name, OpenMode::existing).value()->size().value();
        return all;
    };
    const auto before = sizes();
    const auto ignore = [](Lsn, ByteView) { return Result<void>(); };
    const auto refuse = [](Lsn, bool) { return Result<void>(Error{ErrorKind::corrupt, "no"}); };
    EXPECT_EQ(SegmentLog(fs, options()).open(Lsn{0}, ignore, refuse).error().message, "no");
    EXPECT_EQ(sizes(), before);
}

TEST_P(Damaged, APermissionForOtherCommitsDoesNotCount) {
    damage("segment-1", middle_of(5, 1));
    for (const char* const name :
         {"without-4-4", "without-6-9", "without-5-", "without--", "without-5-5-"})
        ASSERT_TRUE(fs.open(kDamagedDir / name, OpenMode::create).has_value());
    EXPECT_EQ(open().error().kind, ErrorKind::corrupt);
}

}  // namespace
}  // namespace lvt::storage
