#include "broker/links/drain/moved_record.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace lvt::broker {
namespace {

class MovedRecordTest : public testing::Test {
protected:
    MovedRecordTest() {
        char name[] = "/tmp/leveret-moved-XXXXXX";
        directory_ = ::mkdtemp(name);
    }
    ~MovedRecordTest() override { std::filesystem::remove_all(directory_); }

    /// What a process does that begins: the last one is gone, without a word or after clear().
    MovedRecord open(ByteView boot_id = "boot") const {
        return MovedRecord::open(path(), boot_id).value();
    }

    std::filesystem::path path() const { return directory_ / "a.moved"; }

private:
    std::filesystem::path directory_;
};

TEST_F(MovedRecordTest, KnowsWhatAnInterruptedDrainMovedAndNothingElse) {
    {
        MovedRecord record = open();
        EXPECT_FALSE(record.may_come_twice(7, true, 0));
        record.add(7);
        record.add(8);
    }
    MovedRecord record = open();
    EXPECT_TRUE(record.may_come_twice(8, false, 0));
    EXPECT_TRUE(record.may_come_twice(7, false, 1));
    EXPECT_FALSE(record.may_come_twice(9, true, 2));
    // It came twice. A third one is another message that is equal to it.
    EXPECT_FALSE(record.may_come_twice(7, true, 3));
}

TEST_F(MovedRecordTest, RemembersThroughSeveralInterruptions) {
    open().add(7);
    open().add(8);
    MovedRecord record = open();
    EXPECT_TRUE(record.may_come_twice(7, false, 0));
    EXPECT_TRUE(record.may_come_twice(8, false, 1));
}

TEST_F(MovedRecordTest, ForgetsWhenAllIsAcknowledged) {
    {
        MovedRecord record = open();
        record.add(7);
        record.clear();
    }
    EXPECT_FALSE(open("other boot").may_come_twice(7, true, 0));
}

TEST_F(MovedRecordTest, TrustsNothingAfterTheMachineHasFailed) {
    open().add(7);
    // Also where the drain after that one is interrupted.
    open("other boot").add(8);
    MovedRecord record = open("other boot");
    EXPECT_TRUE(record.may_come_twice(9, false, 0));
    EXPECT_FALSE(record.may_come_twice(9, false, MovedRecord::kEntries));
    EXPECT_TRUE(record.may_come_twice(9, true, MovedRecord::kEntries));
}

TEST_F(MovedRecordTest, HoldsTheLatest) {
    {
        MovedRecord record = open();
        for (std::uint64_t i = 0; i <= MovedRecord::kEntries; ++i) record.add(i);
    }
    MovedRecord record = open();
    EXPECT_FALSE(record.may_come_twice(0, true, 0));
    EXPECT_TRUE(record.may_come_twice(1, false, 0));
    EXPECT_TRUE(record.may_come_twice(MovedRecord::kEntries, false, 0));
}

TEST_F(MovedRecordTest, IsOneDrainsAtATime) {
    const MovedRecord record = open();
    const Result<MovedRecord> second = MovedRecord::open(path(), "boot");
    ASSERT_TRUE(second.has_error());
    EXPECT_EQ(second.error().kind, ErrorKind::invalid);
}

}  // namespace
}  // namespace lvt::broker
