#include "broker/core/context/sessions.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class SessionsTest : public testing::Test, public SessionListener {
protected:
    using Indexes = std::vector<DeliveryIndex>;

    /// A login gives each session its statistics.
    SessionsTest() { session.stats = std::make_shared<ConnectionStats>(); }

    void perform(LaneIndex, LaneCommand& command) override {
        if (const auto* const close = std::get_if<CloseSession>(&command))
            performed.push_back(close->session.slot);
        else
            performed.push_back(std::get<Settle>(command).first);
    }
    void on_channel_ended(ChannelState&) override { ++ended; }
    void on_client_gone(SessionState&) override {}
    void on_yield(SessionState&, bool waits) override { yielded = waits; }
    Settle command(DeliveryIndex index) const {
        return {session.id, channel.id, 0, Outcome::ack, index, 1};
    }
    bool defer(DeliveryIndex index) {
        Settle one = command(index);
        return sessions.deferred(channel, one);
    }

    NullLogSink log;
    SeededRandom random{1};
    CoreContext core{{.durable = true}, random, log};
    Sessions sessions{core, 1, *this};
    SessionState& session = sessions.add(0, {3, 1});
    ChannelState& channel = sessions.add_channel(session, ChannelId(1));
    Indexes performed;
    int ended = 0;
    bool yielded = false;
};

TEST_F(SessionsTest, StaleKeysFindNoSessionOrChannel) {
    const ChannelKey key = key_of(channel);
    sessions.finish_channel(key);
    sessions.add_channel(session, key.channel);
    EXPECT_EQ(sessions.find_channel(key), nullptr);
    sessions.forget_session(key);
    sessions.add(0, {3, 2});
    EXPECT_EQ(sessions.find(0, key.session), nullptr);
}

TEST_F(SessionsTest, CommandsWaitInOrderBehindAnAnswer) {
    EXPECT_FALSE(defer(1));
    sessions.reply_when_durable(channel, amqp::TxCommitOk{});
    EXPECT_TRUE(defer(2) && defer(3));
    EXPECT_TRUE(core.effects(0).empty());
    sessions.resume(channel);
    EXPECT_EQ(performed, (Indexes{2, 3}));
}

TEST_F(SessionsTest, AConnectionIsNotReadWhileACommandYields) {
    sessions.yield(channel, command(1));
    ASSERT_TRUE(defer(2));
    EXPECT_TRUE(yielded);
    core.client_work.begin_turn();
    sessions.resume_yielded();
    EXPECT_EQ(performed, (Indexes{1, 2}));
    EXPECT_FALSE(yielded);
}

TEST_F(SessionsTest, AParkedCloseResumesOnceWhenItsChannelsAndProposalsAreDone) {
    SessionState& other = sessions.add(0, {4, 1});
    other.last_proposal = 7;
    sessions.pause(channel);
    sessions.park_close(session, {session.id, {}});
    sessions.park_close(other, {other.id, {}});
    sessions.resume_closes(6);
    EXPECT_TRUE(performed.empty());
    sessions.resume_closes(7);
    sessions.resume_closes(7);
    EXPECT_EQ(performed, (Indexes{4}));
    sessions.resume(channel);
    sessions.resume_closes(7);
    EXPECT_EQ(performed, (Indexes{4, 3}));
    EXPECT_FALSE(sessions.next_close_check());
}

TEST_F(SessionsTest, AFailedChannelAnswersTheCloseThatWaited) {
    CloseChannel close{session.id, channel.id, {}};
    sessions.pause(channel);
    ASSERT_TRUE(sessions.deferred(channel, close));
    sessions.fail(channel, {amqp::ReplyCode::not_found, "no queue"});
    EXPECT_EQ(ended, 1);
    EXPECT_TRUE(std::holds_alternative<ChannelFailed>(core.effects(0).at(0)));
    EXPECT_TRUE(std::holds_alternative<ChannelClosed>(core.effects(0).at(1)));
}

TEST_F(SessionsTest, AConnectionThatIsClosedTakesNoCommands) {
    sessions.force_close(session, "by an operator");
    sessions.force_close(session, "once more");
    EXPECT_EQ(core.effects(0).size(), 1u);
    EXPECT_EQ(sessions.addressed(0, session.id, channel.id), nullptr);
}

}  // namespace
}  // namespace lvt::broker
