// Tests MQTT publishes that meet the conditional deletion of a queue.
#include "broker/core/api/queue_names.h"
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/mqtt/cluster_fixture.h"

#include <gtest/gtest.h>

namespace lvt::broker::mqtt {
namespace {

using namespace std::literals;

/// A persistent member of a group leaves it, publishes and disconnects, without awaiting a reply.
class LeavingMember final : public SimDevice {
public:
    LeavingMember() : SimDevice("member", false) {}

    void leave(ByteView next_packet = {}) {
        send("\xA2\x0E\0\2\0\x0A$share/g/t"sv);
        send(next_packet);
        send("\x30\x08\0\3outbye"sv);
        send("\xE0\0"sv);
    }
    void join_other_group() { send("\x82\x0F\0\3\0\x0A$share/h/t\1"sv); }

private:
    std::pair<std::uint8_t, Bytes> will() const override { return {4, Bytes("\0\3out\0\4will"sv)}; }
    void on_connected() override { send("\x82\x0F\0\1\0\x0A$share/g/t\1"sv); }
};

/// The parameter is the publisher's node.
class MqttDeletionTest : public MqttClusterTest {
protected:
    void subscribe_and_leave(const Bytes& id) {
        SimReceiver session(id, false, "topic");
        run(session);
        ASSERT_TRUE(session.is_subscribed);
        session.drop();
        session.switch_off();
        run(session);
    }
    /// The sender publishes one more message while the queue is being deleted.
    void publish_during_deletion(SimSender& sender, const Bytes& queue) {
        const VirtualHost& vhost = *cluster_.node(0).core().topology().find_vhost("/");
        ASSERT_TRUE(vhost.find_queue(queue) && vhost.find_queue(queue)->here);
        // The queue stays closed, because this node sends no marker.
        cluster_.hold_metadata(2, true);
        administer(RemoveQueue{"/", queue, true, false});
        ASSERT_TRUE(vhost.find_queue(queue)->is_judged);
        ++sender.limit;
        run(sender, GetParam());
        cluster_.hold_metadata(2, false);
        cluster_.advance(500ms);
    }
};

INSTANTIATE_TEST_SUITE_P(Nodes, MqttDeletionTest, testing::Values(0, 1));

TEST_P(MqttDeletionTest, ARetainedMessageSurvivesTheDeletionOfItsTable) {
    SimSender first("first", 1, true);
    first.limit = 1;
    run(first);
    cluster_.client(0).call<amqp::QueuePurgeOk>(
        1, amqp::QueuePurge{.queue = Bytes(kRetainedTable)});
    SimSender sender("state", 1, true);
    run(sender, GetParam());
    publish_during_deletion(sender, Bytes(kRetainedTable));
    for (int round = 0; round < 10; ++round) run(sender, GetParam());
    ASSERT_EQ(sender.completed, 1);
    SimReceiver reader("reader", true, "state/#");
    run(reader);
    EXPECT_EQ(reader.payloads["state/0"], std::vector<Bytes>{"0"});
}

TEST_P(MqttDeletionTest, APublishFailsIfItsOtherQueueIsFull) {
    const amqp::Table limit =
        amqp::Table().add_long("max-length", 1).add_string("overflow", "reject-publish");
    administer(ChangeDefinitions{{PutPolicy{"/", "p", false, "full", "all", 0, limit}}, {}});
    subscribe_and_leave("full");
    SimSender sender("topic", 1, false);
    sender.limit = 1;
    run(sender, GetParam());
    ASSERT_EQ(sender.completed, 1);
    subscribe_and_leave("empty");
    publish_during_deletion(sender, "mqtt-subscription-emptyqos1");
    EXPECT_EQ(sender.completed, 1);
}

TEST_P(MqttDeletionTest, ATakeoverLetsASessionFinishTheInputBehindTheDeletionOfItsGroup) {
    subscribe_and_leave("first");
    SimClient& observer = cluster_.client(0);
    observer.declare_queue(1, "out");
    observer.call<amqp::QueueBindOk>(1, amqp::QueueBind{0, "out", "amq.topic", "out", false, {}});
    observer.consume(1, "out", true);
    LeavingMember member;
    run(member);
    cluster_.hold_metadata(0, true);
    member.leave();
    run(member);
    ASSERT_TRUE(observer.take_bodies().empty());
    SimReceiver successor("member", false, "topic");
    run(successor, GetParam());
    cluster_.hold_metadata(0, false);
    for (int round = 0; round < 4; ++round) run(successor, GetParam());
    EXPECT_TRUE(successor.is_subscribed);
    EXPECT_EQ(observer.take_bodies(), std::vector<Bytes>{"bye"});
}

TEST_P(MqttDeletionTest, AGroupStaysForAMemberThatHasJoinedAndGoneOfflineSinceTheSearch) {
    cluster_.client(0).declare_queue(1, "group");
    SimClient& leaving = cluster_.client(GetParam());
    SimClient& joining = cluster_.client(0);
    for (SimClient* const member : {&leaving, &joining}) {
        member->consume(1, "group", true);
        member->call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    }
    leaving.submit(LeaveGroup{leaving.id(), ChannelId(1), Bytes("group")});
    cluster_.advance(500ms);
    EXPECT_EQ(leaving.expect<amqp::ChannelClose>().reply_code, 406);
}

TEST_P(MqttDeletionTest, AGroupThatACleanMemberRecreatesDuringAJoinBecomesPersistent) {
    subscribe_and_leave("first");
    LeavingMember member;
    run(member, GetParam());
    const VirtualHost& vhost = *cluster_.node(0).core().topology().find_vhost("/");
    PutQueue put = definition_of(*vhost.find_queue("mqtt-subscription-g/t-shared"));
    put.name = "mqtt-subscription-h/t-shared";
    put.uid = {};
    administer(ChangeDefinitions{{put}, {}});
    put.arguments = {};
    put.arguments.add_string("x-queue-type", "classic");
    put.arguments.add_int("x-poison-returns", 0);
    put.arguments.add_long("x-expires", std::int64_t{kCleanGroupExpirySeconds} * 1000);
    cluster_.hold_metadata(GetParam(), true);
    member.join_other_group();
    run(member, GetParam());
    administer(ChangeDefinitions{{DeleteQueue{"/", put.name}, put}, {}});
    cluster_.hold_metadata(GetParam(), false);
    run(member, GetParam());
    const QueueEntry* const group = vhost.find_queue(put.name);
    ASSERT_TRUE(group);
    EXPECT_EQ(group->role, QueueRole::subscriber);
}

TEST_P(MqttDeletionTest, ATakeoverKeepsASubscriptionBehindTheDeletionOfAGroup) {
    subscribe_and_leave("first");
    LeavingMember member;
    run(member);
    cluster_.hold_metadata(0, true);
    member.leave("\x82\x08\0\3\0\3new\1"sv);
    run(member);
    SimReceiver successor("member", false, "topic");
    run(successor, GetParam());
    cluster_.hold_metadata(0, false);
    for (int round = 0; round < 4; ++round) run(successor, GetParam());
    ASSERT_TRUE(successor.is_subscribed);
    cluster_.client(0).publish(1, "amq.topic", "new", "job");
    run(successor, GetParam());
    EXPECT_EQ(successor.payloads["new"], std::vector<Bytes>{"job"});
}

}  // namespace
}  // namespace lvt::broker::mqtt
