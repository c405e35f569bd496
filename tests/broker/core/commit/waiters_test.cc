#include "broker/core/commit/waiters.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class WaitersTest : public testing::Test, public WaiterListener {
protected:
    static ChannelKey channel(std::uint64_t incarnation) {
        return {0, {}, ChannelId(1), incarnation};
    }
    void on_due(Waiter& waiter) override { due.push_back(std::move(waiter)); }
    /// Makes the open ticket durable.
    bool commit() {
        std::vector<StoreRequest> out;
        commits.on_durable(commits.build(out, topology), topology, out);
        return waiters.run_due(commits, *this);
    }

    Topology topology;
    CommitBuilder commits{true};
    Waiters waiters;
    std::vector<Waiter> due;
};

TEST_F(WaitersTest, EachWaitsForItsOwnCommit) {
    waiters.add({Ticket(1), {}, Waiter::ChannelDone{}});
    waiters.add({Ticket(2), {}, Waiter::SessionDone{}});
    EXPECT_FALSE(waiters.run_due(commits, *this));
    EXPECT_TRUE(commit());
    EXPECT_EQ(due.size(), 1u);
    EXPECT_TRUE(commit());
    EXPECT_TRUE(std::holds_alternative<Waiter::SessionDone>(due.back().action));
}

TEST_F(WaitersTest, ConfirmsJoinWithinOneChannelAndCommit) {
    for (const std::uint64_t seqno : {1u, 2u, 4u})
        waiters.add_confirm(Ticket(1), channel(7), seqno);
    waiters.add_confirm(Ticket(1), channel(8), 5);
    waiters.add_confirm(Ticket(2), channel(8), 6);
    EXPECT_EQ(waiters.unconfirmed().at(7), 3u);
    commit();
    ASSERT_EQ(due.size(), 3u);
    EXPECT_EQ(std::get<Waiter::ConfirmRun>(due[0].action).last, 2u);
    EXPECT_EQ(waiters.unconfirmed().at(8), 1u);
}

TEST_F(WaitersTest, RefusedOnesPromiseNothing) {
    waiters.add_confirm(Ticket(1), channel(7), 1);
    waiters.add({Ticket(1), {}, Waiter::Leased{}});
    waiters.add(
        {Ticket(1),
         channel(8),
         Waiter::HeldReply{std::make_unique<amqp::Method>(amqp::TxCommitOk{})}});
    EXPECT_EQ(waiters.refuse_all().at(0).incarnation, 8u);
    commit();
    // This confirm is for a queue that is not replicated, so it does not depend on a shard.
    EXPECT_TRUE(std::holds_alternative<Waiter::ConfirmRun>(due.at(0).action));
    EXPECT_TRUE(std::get<Waiter::Leased>(due.at(1).action).answer.nack);
}

}  // namespace
}  // namespace lvt::broker
