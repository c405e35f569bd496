// SegmentLog on disks that lie: a sync that failed once and leaves clean pages, pages of an unfinished sync in any order, names that nothing
// made durable. One seed is one disk with many short lives.
//
// LEVERET_SEED=n LEVERET_SEEDS=1 plays one of them again; LEVERET_SEEDS=10000 is a soak.

#include "protocol/base/random.h"
#include "storage/journal/segment_log.h"
#include "tests/storage/faulty_fs.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

namespace lvt::storage {
namespace {

using Survival = FaultyFs::Survival;
const Path kLivesDir = "/data/journal";

/// A process after the other on one journal, and what they were told to be durable.
class Lives {
public:
    explicit Lives(std::uint64_t seed) : random_(seed) {}

    /// Starts, and compares; false where the disk has failed.
    bool start() {
        log_ =
            std::make_unique<SegmentLog>(fs_, SegmentLogOptions{kLivesDir, 16 << 10, 96 << 10, {}});
        std::uint64_t replayed = applied_.value();
        const auto visit = [&](Lsn lsn, ByteView record) -> Result<void> {
            EXPECT_EQ(lsn.value(), ++replayed);
            EXPECT_TRUE(record == written_[lsn]) << "commit " << lsn.value() << " is another one";
            return {};
        };
        const Result<Lsn> last = log_->open(applied_, visit);
        if (last.has_error()) {
            EXPECT_EQ(last.error().kind, ErrorKind::io) << last.error().message;
            return false;
        }
        EXPECT_GE(*last, confirmed_);
        last_ = confirmed_ = *last;
        written_.erase(written_.upper_bound(last_), written_.end());
        return true;
    }

    /// Commits until the disk fails, or for a while.
    bool work() {
        const std::uint64_t most = random_.next() % 2 == 0 ? 3 : 20;
        for (std::uint64_t left = random_.next() % most; left > 0; --left) {
            if (random_.next() % 12 == 0) fs_.fail_next_sync(kLivesDir);
            if (!commit()) return false;
            if (random_.next() % 5 == 0) fs_.write_back(random_.next());
            const std::optional<Lsn> target = log_->target_of_retirement();
            if (!target) continue;
            applied_ = *target;
            log_->recycle(applied_);
        }
        return true;
    }

    /// How it ends; what comes next is the next life's.
    void end(bool healthy) {
        const std::uint64_t choice = random_.next() % 8;
        if (choice == 0 && healthy && confirmed_ != Lsn{})
            healthy = log_->write_mark(confirmed_).has_value();
        log_.reset();
        if (choice < 4) {
            fs_.restart(Survival::everything);
            if (choice == 1) fs_.drop_clean_pages(random_.next());
        } else {
            fs_.restart(choice == 4 ? Survival::synced : Survival::torn, random_.next());
        }
    }

    /// The machine stops at one of the next changes, or not at all.
    void plan_a_crash() { fs_.crash_at(random_.next() % 3 == 0 ? 1 + random_.next() % 60 : 0); }

private:
    bool commit() {
        std::vector<SegmentLog::Commit> batch;
        const std::uint64_t most = random_.next() % 2 == 0 ? 1 : 5;
        for (std::uint64_t count = 1 + random_.next() % most; count > 0; --count) {
            last_ = Lsn{last_.value() + 1};
            // Sizes that come again: the records of one life then begin where those of another did.
            const std::size_t size = random_.next() % 30 == 0  ? 30'000
                                     : random_.next() % 4 == 0 ? 0
                                                               : 2'000;
            written_[last_] = random_.bytes(size);
            batch.push_back({last_, written_[last_]});
        }
        if (log_->write(batch, confirmed_).has_error() || log_->sync().has_error()) return false;
        confirmed_ = last_;
        return true;
    }

    FaultyFs fs_;
    SeededRandom random_;
    std::unique_ptr<SegmentLog> log_;
    Lsn last_, confirmed_, applied_;
    std::map<Lsn, Bytes> written_;
};

}  // namespace

TEST(SegmentDisk, NothingThatWasDurableIsLostAndNothingDeadComesBack) {
    for (const std::uint64_t seed : seeds(400)) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Lives lives(seed);
        for (int life = 0; life < 25; ++life) {
            SCOPED_TRACE(life);
            lives.plan_a_crash();
            lives.end(lives.start() && lives.work());
            if (testing::Test::HasFailure()) return;
        }
    }
}

/// Twice the first sync of a segment that is used again does not end, and any of its pages are on the disk: the old header too, perhaps. What
/// is written there next has the same sizes.
TEST(SegmentDisk, NoGenerationIsGivenTwiceWhateverIsUnreadable) {
    constexpr std::uint64_t kSegment = 5;  // commits that one takes
    for (const std::uint64_t seed : seeds(200)) {
        SCOPED_TRACE(seed);
        FaultyFs fs;
        std::uint64_t applied = 0;
        // Answers the first octets of what it found; writes so many commits behind that.
        const auto live = [&](std::size_t count, char fill, bool synced) {
            SegmentLog log(fs, {kLivesDir, 20 << 10, 1 << 20, {}});
            Bytes found;
            const auto visit = [&](Lsn, ByteView record) -> Result<void> {
                found += record[0];
                return {};
            };
            const Result<Lsn> last = log.open(Lsn{applied}, visit);
            EXPECT_TRUE(last.has_value()) << last.error().message;
            std::vector<SegmentLog::Commit> commits;
            while (commits.size() < count)
                commits.push_back({Lsn{last->value() + commits.size() + 1}, Bytes(4000, fill)});
            EXPECT_TRUE(log.write(commits, *last).has_value());
            EXPECT_TRUE(!synced || log.sync().has_value());
            return found;
        };
        live(2 * kSegment, 'a', true);
        applied = kSegment;
        live(4, 'b', false);
        fs.restart(Survival::torn, seed);
        live(4, 'c', false);
        fs.restart(Survival::torn, seed * 31);
        const Bytes before = live(1, 'd', true);
        fs.restart(Survival::everything);
        EXPECT_EQ(live(0, ' ', false), before + 'd');
    }
}

}  // namespace lvt::storage
