#include "storage/journal/segment_log.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/random.h"
#include "storage/crc32c.h"
#include "tests/storage/faulty_fs.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

using Survival = FaultyFs::Survival;
const Path kLogDir = "/data/journal";

/// Writes commits, remembers what was durable, and checks after a crash that it is there.
class Writer {
public:
    Writer(FaultyFs& fs, std::uint64_t seed) : fs_(fs), random_(seed) {}

    Result<Lsn> open() {
        log_ = std::make_unique<SegmentLog>(
            fs_, SegmentLogOptions{kLogDir, 32 * 1024, 256 * 1024, {}});
        replayed_.clear();
        const Result<Lsn> last =
            log_->open(applied_, [this](Lsn lsn, ByteView record) -> Result<void> {
                EXPECT_EQ(lsn.value(), applied_.value() + replayed_.size() + 1);
                replayed_.emplace_back(record);
                return {};
            });
        if (last.has_value()) last_ = durable_ = *last;
        return last;
    }

    /// A few commits and one sync; now and then the oldest are retired.
    Result<void> step(bool with_large = true) {
        std::vector<SegmentLog::Commit> batch;
        const std::size_t count = 1 + random_.next() % 5;
        for (std::size_t i = 0; i < count; ++i) {
            last_ = Lsn{last_.value() + 1};
            const bool large = with_large && random_.next() % 40 == 0;
            const std::size_t size = random_.next() % (large ? 90'000 : 6'000);
            written_[last_] = random_.bytes(size);
            // For some segments in a row, which then bypass the cache.
            const bool seldom_read = last_.value() / 50 % 2 == 1;
            batch.push_back({last_, spread(written_[last_]), seldom_read});
        }
        LVT_TRY(log_->write(batch, durable_));
        LVT_TRY(log_->sync());
        durable_ = confirmed_ = last_;
        if (random_.next() % 4 == 0) retire();
        return {};
    }

    /// Some of it in the record, the rest where it is.
    Spread spread(const Bytes& octets) {
        const std::size_t own = octets.size() - random_.next() % (octets.size() + 1);
        const std::size_t before = random_.next() % (own + 1);
        return Spread(
            octets.substr(0, before) + octets.substr(octets.size() - (own - before)),
            {{before, ByteView(octets).substr(before, octets.size() - own)}},
            nullptr);
    }

    void retire() {
        const std::optional<Lsn> target = log_->target_of_retirement();
        if (!target) return;
        applied_ = *target;
        log_->recycle(applied_);
    }

    /// What open() has replayed is what was written, and nothing that was durable is missing.
    void check(Lsn last) {
        EXPECT_GE(last, confirmed_);
        ASSERT_EQ(replayed_.size(), last.value() - applied_.value());
        for (std::size_t i = 0; i < replayed_.size(); ++i)
            EXPECT_TRUE(replayed_[i] == written_[Lsn{applied_.value() + i + 1}]) << i;
        confirmed_ = last;
    }

    /// Exactly these commits are read.
    void check_read(Lsn after, Lsn last) {
        Lsn read = after;
        const auto visit = [&](Lsn lsn, ByteView record) -> Result<void> {
            EXPECT_EQ(lsn.value(), read.value() + 1);
            EXPECT_TRUE(record == written_.at(lsn));
            read = lsn;
            return {};
        };
        EXPECT_TRUE(log_->read(after, last, visit).has_value());
        EXPECT_EQ(read, last);
    }

    SegmentLog& log() { return *log_; }
    Lsn durable() const { return durable_; }
    Lsn applied() const { return applied_; }
    const std::map<Lsn, Bytes>& written() const { return written_; }

private:
    FaultyFs& fs_;
    SeededRandom random_;
    std::unique_ptr<SegmentLog> log_;
    Lsn last_, durable_, confirmed_, applied_;
    std::map<Lsn, Bytes> written_;
    std::vector<Bytes> replayed_;
};

void run_until_crash(Writer& writer, int steps) {
    for (int i = 0; i < steps; ++i) {
        if (writer.step().has_error()) return;
    }
}

/// Crashes at every n-th change of a short life, each followed by two more lives.
void crash_everywhere(Survival survival) {
    std::uint64_t changes = 0;
    {
        FaultyFs fs;
        Writer writer(fs, 1);
        ASSERT_TRUE(writer.open().has_value());
        run_until_crash(writer, 60);
        changes = fs.changes();
    }
    for (std::uint64_t n = 1; n <= changes; ++n) {
        SCOPED_TRACE(n);
        FaultyFs fs;
        Writer writer(fs, 1);
        fs.crash_at(n);
        if (writer.open().has_value()) run_until_crash(writer, 60);
        for (std::uint64_t life = 1; life <= 2; ++life) {
            fs.restart(survival, n * 10 + life);
            const Result<Lsn> last = writer.open();
            ASSERT_TRUE(last.has_value()) << last.error().message;
            writer.check(*last);
            if (testing::Test::HasFailure()) return;
            fs.crash_at(1 + (n * 7 + life * 13) % 50);
            run_until_crash(writer, 30);
        }
    }
}

}  // namespace

TEST(SegmentLog, StartsEmpty) {
    FaultyFs fs;
    Writer writer(fs, 1);
    EXPECT_EQ(writer.open().value(), Lsn{0});
    EXPECT_TRUE(fs.list(kLogDir)->empty());
    EXPECT_EQ(writer.log().bytes(), 0u);
}

TEST(SegmentLog, ReplaysWhatWasWritten) {
    FaultyFs fs;
    Writer writer(fs, 2);
    ASSERT_TRUE(writer.open().has_value());
    run_until_crash(writer, 300);
    const Lsn last = writer.open().value();
    writer.check(last);
    EXPECT_GT(writer.applied(), Lsn{0});
}

TEST(SegmentLog, UsesSegmentsAgainAndStaysInItsBudget) {
    FaultyFs fs;
    Writer writer(fs, 3);
    ASSERT_TRUE(writer.open().has_value());
    for (int i = 0; i < 1000; ++i) {
        ASSERT_TRUE(writer.step(false).has_value());
        writer.retire();
        EXPECT_LE(writer.log().bytes(), (256 + 64) * 1024u);
    }
    EXPECT_LE(fs.list(kLogDir)->size(), 10u);
}

TEST(SegmentLog, ReadsAnyRangeWhileItGrowsAndAfterAStart) {
    FaultyFs fs;
    Writer writer(fs, 4);
    for (int life = 0; life < 2; ++life) {
        ASSERT_TRUE(writer.open().has_value());
        for (int i = 0; i < 20; ++i) ASSERT_TRUE(writer.step().has_value());
        for (std::uint64_t after = writer.applied().value(); after < writer.durable().value();
             ++after) {
            for (std::uint64_t last = after + 1; last <= writer.durable().value(); last += 3)
                writer.check_read(Lsn{after}, Lsn{last});
        }
    }
}

TEST(SegmentLog, SurvivesACrashAtEveryChangeWithNothingUnsyncedLeft) {
    crash_everywhere(Survival::synced);
}

TEST(SegmentLog, SurvivesACrashAtEveryChangeTornByPages) { crash_everywhere(Survival::torn); }

TEST(SegmentLog, SurvivesAKillAtEveryChange) { crash_everywhere(Survival::everything); }

TEST(SegmentLog, WhatAKilledProcessLeftInThePageCacheIsMadeDurableFirst) {
    FaultyFs fs;
    Writer writer(fs, 5);
    ASSERT_TRUE(writer.open().has_value());
    run_until_crash(writer, 5);
    fs.crash_at(2);  // the write passes, its sync does not
    run_until_crash(writer, 5);
    fs.restart(Survival::everything);
    const Lsn last = writer.open().value();
    writer.check(last);  // now they count
    run_until_crash(writer, 3);
    fs.restart(Survival::synced);
    writer.check(writer.open().value());
}

TEST(SegmentLog, ReportsEveryFlippedOctetOfDurableCommits) {
    for (std::uint64_t offset = 0; offset < 12'000; offset += 37) {
        SCOPED_TRACE(offset);
        FaultyFs fs;
        Writer writer(fs, 6);
        ASSERT_TRUE(writer.open().has_value());
        for (int i = 0; i < 12; ++i) ASSERT_TRUE(writer.step(false).has_value());
        const Path file = kLogDir / "segment-1";
        // Octets of the header that mean nothing, and what fills a record up, may change unnoticed.
        const bool begins_block = offset % kBlockBytes >= 37 && offset % kBlockBytes < 2 * 37;
        fs.damage(begins_block ? Damage::bad_block : Damage::wrong_bytes, file, offset);
        const Result<Lsn> last = writer.open();
        if (last.has_value()) {
            writer.check(*last);
            continue;
        }
        EXPECT_EQ(last.error().kind, ErrorKind::corrupt);
        EXPECT_NE(last.error().message.find(file.string()), std::string::npos);
        EXPECT_NE(last.error().message.find("offset"), std::string::npos);
    }
}

TEST(SegmentLog, ReportsASegmentThatIsGone) {
    FaultyFs fs;
    Writer writer(fs, 7);
    ASSERT_TRUE(writer.open().has_value());
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(writer.step(false).has_value());
    ASSERT_GE(fs.list(kLogDir)->size(), 3u);
    ASSERT_TRUE(fs.remove(kLogDir / "segment-2").has_value());
    EXPECT_EQ(writer.open().error().kind, ErrorKind::corrupt);
}

TEST(SegmentLog, AMarkLetsNoDamageOfTheTailPass) {
    for (const Damage damage : kDamages) {
        SCOPED_TRACE(damage);
        FaultyFs fs;
        Writer writer(fs, 8);
        ASSERT_TRUE(writer.open().has_value());
        const SegmentLog::Commit commit{Lsn{1}, Bytes(3 * kBlockBytes, 'x')};
        ASSERT_TRUE(writer.log().write({&commit, 1}, Lsn{0}).has_value());
        ASSERT_TRUE(writer.log().write_mark(Lsn{1}).has_value());
        EXPECT_EQ(writer.open().value(), Lsn{1});
        fs.damage(damage, kLogDir / "segment-1", kBlockBytes);
        EXPECT_EQ(writer.open().error().kind, ErrorKind::corrupt);
    }
}

TEST(SegmentLog, RefusesAVersionThatItDoesNotKnow) {
    FaultyFs fs;
    Writer writer(fs, 9);
    ASSERT_TRUE(writer.open().has_value());
    ASSERT_TRUE(writer.step(false).has_value());
    Bytes header = encode_segment_header({1, Lsn{1}});
    header[11] = 2;
    store_big_endian(header.data() + 60, crc32c(0, ByteView(header).substr(0, 60)));
    ASSERT_TRUE(
        (*fs.open(kLogDir / "segment-1", OpenMode::existing))->write(0, header).has_value());
    const Result<Lsn> last = writer.open();
    EXPECT_EQ(last.error().kind, ErrorKind::unsupported);
}

TEST(SegmentLog, AFullDiskIsAnErrorAndLosesNothing) {
    FaultyFs fs;
    Writer writer(fs, 10);
    ASSERT_TRUE(writer.open().has_value());
    fs.set_capacity(100 * 1024);
    Result<void> result;
    for (int i = 0; i < 100 && result.has_value(); ++i) result = writer.step(false);
    EXPECT_EQ(result.error().kind, ErrorKind::no_space);
    EXPECT_NE(result.error().message.find("No space left"), std::string::npos);
    fs.restart(Survival::synced);
    writer.check(writer.open().value());
}

TEST(SegmentLog, MakesRoomBeforeItGivesUp) {
    FaultyFs fs;
    int asked = 0;
    SegmentLog log(fs, {kLogDir, 32 * 1024, 256 * 1024, [&] {
                            fs.set_capacity(64 * 1024);
                            return ++asked == 1;
                        }});
    ASSERT_TRUE(log.open(Lsn{0}, [](Lsn, ByteView) { return Result<void>(); }).has_value());
    fs.set_capacity(40 * 1024);
    for (std::uint64_t lsn = 1; lsn <= 3; ++lsn) {
        const SegmentLog::Commit commit{Lsn{lsn}, Bytes(20'000, 'x')};
        const Result<void> written = log.write({&commit, 1}, Lsn{lsn - 1});
        EXPECT_EQ(written.has_value(), lsn < 3);
    }
    EXPECT_EQ(asked, 2);
}

}  // namespace lvt::storage
