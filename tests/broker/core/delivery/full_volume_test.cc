// Tests that a copy without disk space leaves its original waiting.
#include "tests/broker/core/support/dead_letter_fixture.h"

namespace lvt::broker {
namespace {

class FullVolume : public DeadLettersTest {
protected:
    /// Puts the bodies "0", "1", ... into the queue "jobs", which dead-letters to "dead".
    void fill(int count, const amqp::Table& arguments = dead_letters("", "dead")) {
        declare(worker, "dead");
        declare(worker, "jobs", arguments);
        for (int i = 0; i < count; ++i) worker.publish(1, "", "jobs", std::to_string(i));
        broker.advance(Milliseconds{50});
    }
    void reject(int count, bool requeues = false) {
        for (int i = 0; i < count; ++i) {
            ASSERT_TRUE(worker.get(1, "jobs", false));
            worker.nack(1, ++last_tag, false, requeues);
        }
        broker.advance(Milliseconds{300});
    }
    void leave(std::uint64_t bytes) {
        broker.leave_unreserved(bytes);
        broker.advance(Milliseconds{1100});
    }
    std::uint32_t purge() {
        return worker.call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{.queue = "jobs"}).message_count;
    }

    SimClient& worker = client();
    std::uint64_t last_tag = 0;
};

INSTANTIATE_TEST_SUITE_P(Lanes, FullVolume, testing::Values(0));

TEST_P(FullVolume, RejectedMessagesWaitInTheirOrderAndHoldUpNoConsumer) {
    fill(4);
    leave(0);
    reject(3);
    EXPECT_EQ(drain(worker, "jobs"), Bodies{"3"});
    EXPECT_EQ(ready("dead"), 0u);
    leave(1'000'000);
    EXPECT_EQ(drain(worker, "dead"), (Bodies{"0", "1", "2"}));
}

TEST_P(FullVolume, RejectedMessagesWaitThroughACrash) {
    fill(3);
    leave(0);
    reject(2);
    broker.crash();
    broker.advance(Milliseconds{1100});
    EXPECT_EQ(drain(client(), "jobs"), Bodies{"2"});
    EXPECT_EQ(drain(client(), "dead"), (Bodies{"0", "1"}));
}

TEST_P(FullVolume, APurgeDropsTheDeadLettersThatWaitForSpace) {
    fill(4);
    leave(0);
    reject(3);
    EXPECT_EQ(purge(), 4u);
    worker.publish(1, "", "jobs", "later");
    leave(1'000'000);
    reject(1);
    broker.crash();
    broker.advance(Milliseconds{1100});
    EXPECT_EQ(drain(client(), "dead"), Bodies{"later"});
    EXPECT_EQ(ready("jobs"), 0u);
}

TEST_P(FullVolume, AWaitingDeadLetterEndsWithItsTarget) {
    fill(1);
    leave(0);
    reject(1);
    worker.call<amqp::QueueDeleteOk>(1, amqp::QueueDelete{.queue = "dead"});
    leave(0);
    declare(worker, "dead");
    leave(1'000'000);
    broker.advance(Milliseconds{60'000});
    EXPECT_EQ(ready("dead"), 0u);
}

TEST_P(FullVolume, ExpiredMessagesStayUntilThereIsSpaceAndNoClientGetsThem) {
    amqp::Table arguments = dead_letters("", "dead");
    arguments.add_long("x-message-ttl", 500);
    fill(3, arguments);
    leave(0);
    EXPECT_EQ(ready("jobs"), 2u);
    EXPECT_EQ(drain(worker, "jobs"), Bodies{});
    leave(1'000'000);
    EXPECT_EQ(drain(worker, "dead"), (Bodies{"0", "1", "2"}));
}

TEST_P(FullVolume, APublishThatDoesNotFitWaitsWithoutAnAlarm) {
    fill(0);
    leave(50'000);
    SimClient& publisher = client();
    publisher.publish(1, "", "jobs", Bytes(60'000, 'x'));
    worker.publish(1, "", "jobs", "small");
    broker.advance(Milliseconds{100});
    EXPECT_EQ(ready("jobs"), 1u);
    leave(100'000);
    EXPECT_EQ(ready("jobs"), 2u);
}

TEST_P(FullVolume, ATransactionThatOutgrowsTheSpaceIsRolledBack) {
    fill(0);
    leave(50'000);
    worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    for (int i = 0; i < 2; ++i) worker.publish(1, "", "jobs", Bytes(30'000, 'x'));
    EXPECT_TRUE(worker.expect<amqp::ConnectionClose>().reply_text.contains("low on disk"));
}

TEST_P(FullVolume, ATransactionWhoseSpaceIsGoneAtItsCommitIsRolledBack) {
    fill(0);
    worker.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
    worker.publish(1, "", "jobs", Bytes(30'000, 'x'));
    broker.run();
    leave(20'000);
    const auto close = worker.call<amqp::ConnectionClose>(1, amqp::TxCommit{});
    EXPECT_TRUE(close.reply_text.contains("low on disk"));
    EXPECT_EQ(ready("jobs"), 0u);
}

TEST_P(FullVolume, ARequeuedMessageKeepsItsPlace) {
    fill(2);
    leave(0);
    reject(8, true);
    EXPECT_EQ(drain(worker, "jobs"), (Bodies{"0", "1"}));
}

}  // namespace
}  // namespace lvt::broker
