// The commands and roles with which sessions say what AMQP's methods cannot.
#include "broker/core/api/queue_names.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

constexpr ChannelId kFirstChannel{1};

const QueueEntry* queue_at(SimBroker& broker, ByteView name) {
    return broker.core().topology().find_vhost("/")->find_queue(name);
}

TEST(QueueRole, FollowsFromWhatIsStored) {
    const auto expires = [](std::int64_t ms) { return amqp::Table().add_long("x-expires", ms); };
    const auto purpose = [](ByteView text) {
        return amqp::Table()
            .add_string(kShovelNameArgument, "s")
            .add_string(kPurposeArgument, text);
    };
    EXPECT_EQ(role_of("jobs", expires(30'000)), QueueRole::plain);
    EXPECT_EQ(role_of("mqtt-will-monitor"), QueueRole::plain);
    EXPECT_EQ(role_of("jobs.fifo"), QueueRole::fifo);
    EXPECT_EQ(role_of("amq.mqtt.retained"), QueueRole::table);
    EXPECT_EQ(role_of("mqtt-subscription-aqos1", expires(30'000)), QueueRole::subscriber);
    EXPECT_EQ(role_of("mqtt-subscription-aqos1", {}, true), QueueRole::plain);
    EXPECT_EQ(role_of("mqtt-subscription-g/t-shared", expires(60'000)), QueueRole::subscriber);
    EXPECT_EQ(role_of("mqtt-subscription-g/t-shared", expires(30'000)), QueueRole::clean_group);
    EXPECT_EQ(role_of("amq.gen-1", purpose("shovel")), QueueRole::shovel_source);
    EXPECT_EQ(role_of("amq.gen-1", purpose("events")), QueueRole::shovel_events);
    EXPECT_EQ(role_of("federation: x", purpose("federation")), QueueRole::federation);
    EXPECT_EQ(role_of("parked", purpose("parking")), QueueRole::parking);
}

TEST(ExplicitCommands, AReservedFieldMeansNothing) {
    SimBroker broker;
    SimClient& client = broker.connect_as_mqtt();
    client.declare_queue(1, "q");
    client.call<amqp::QueueBindOk>(1, amqp::QueueBind{0xFFFE, "q", "amq.topic", "t", false, {}});
    client.publish(1, "amq.topic", "t", "bound");
    EXPECT_EQ(
        client.call<amqp::QueueDeleteOk>(1, amqp::QueueDelete{0xFFFF, "q", true, false, false})
            .message_count,
        1U);
}

TEST(ExplicitCommands, ACheckChangesNothingAndFailsWithoutThePermission) {
    SimBroker broker;
    const PutTopicPermissions own{"guest", "/", "amq.topic", "^out$", "^in$"};
    ASSERT_EQ(broker.administer(ChangeDefinitions{{own}, {}}).outcome, AdminOutcome::done);
    SimClient& client = broker.connect_as_mqtt();
    client.submit(CheckRead{client.id(), kFirstChannel, RoutingTarget{"amq.topic", "in"}});
    client.expect<amqp::AccessRequestOk>();
    client.submit(CheckWrite{client.id(), kFirstChannel, RoutingTarget{"amq.topic", "out"}});
    client.expect<amqp::AccessRequestOk>();
    EXPECT_TRUE(
        broker.core().topology().find_vhost("/")->find_exchange("amq.topic")->bindings().empty());
    client.submit(CheckRead{client.id(), kFirstChannel, RoutingTarget{"amq.topic", "out"}});
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 403);
}

TEST(ExplicitCommands, BindAllBindsNoKeyIfOneIsRefused) {
    SimBroker broker;
    const PutTopicPermissions own{"guest", "/", "amq.topic", ".*", "^a$"};
    ASSERT_EQ(broker.administer(ChangeDefinitions{{own}, {}}).outcome, AdminOutcome::done);
    SimClient& client = broker.connect_as_mqtt();
    client.declare_queue(1, "q");
    client.submit(BindAll{client.id(), kFirstChannel, BindingKeys{"q", "amq.topic", {"a", "b"}}});
    EXPECT_EQ(client.expect<amqp::ChannelClose>().reply_code, 403);
    EXPECT_TRUE(queue_at(broker, "q")->bound_from.empty());
}

/// Returns how many of 50 messages a consumer gets after these calls of basic.qos.
std::size_t delivered_after(SimClient& client, const std::vector<amqp::BasicQos>& calls) {
    for (const Bytes& body : numbers(0, 50)) client.publish(1, "", "q", body);
    client.call<amqp::QueuePurgeOk>(1, amqp::QueuePurge{0, "other", false});
    for (const amqp::BasicQos& qos : calls) client.call<amqp::BasicQosOk>(1, qos);
    client.consume(1, "q");
    return client.take_bodies().size();
}

class ExplicitClusterTest : public RemoteQueueTest {
protected:
    static SimClusterOptions with_default_limit() {
        SimClusterOptions out = options(2);
        out.core.default_global_prefetch = 10;
        return out;
    }
    /// Returns a client of the second node, whose queues are at the first.
    SimClient& remote_client() {
        nodes.client(0).declare_queue(1, "q");
        nodes.client(0).declare_queue(1, "other");
        return nodes.client(1);
    }

    SimCluster nodes{with_default_limit()};
};

INSTANTIATE_TEST_SUITE_P(
    Modes, ExplicitClusterTest, testing::Values(RemoteMode{0, 1}), name_of_mode);

TEST_P(ExplicitClusterTest, AClientsOwnCountEndsTheDefaultLimitOfItsChannel) {
    EXPECT_EQ(delivered_after(remote_client(), {{0, 40, false}}), 40U);
}

TEST_P(ExplicitClusterTest, AClientsOwnLimitStaysAlthoughItEqualsTheDefault) {
    EXPECT_EQ(delivered_after(remote_client(), {{0, 10, true}, {0, 40, false}}), 10U);
}

TEST_P(ExplicitClusterTest, AGroupStaysWhileAMemberOfAnotherNodeIsJoining) {
    SimClient& joining = remote_client();
    SimClient& leaving = nodes.client(0);
    leaving.consume(1, "q", true);
    leaving.call<amqp::BasicCancelOk>(1, amqp::BasicCancel{"ctag", false});
    joining.submit(JoinGroup{joining.id(), kFirstChannel, Bytes("q")});
    joining.declare_queue(1, "q");
    leaving.open_channel(2);
    leaving.submit(LeaveGroup{leaving.id(), ChannelId(2), Bytes("q")});
    EXPECT_EQ(leaving.expect<amqp::ChannelClose>().reply_code, 406);
    joining.call<amqp::ChannelCloseOk>(1, amqp::ChannelClose{200, {}, 0, 0});
    leaving.submit(LeaveGroup{leaving.id(), kFirstChannel, Bytes("q")});
    nodes.advance(Milliseconds(500));
    leaving.expect<amqp::QueueDeleteOk>();
    EXPECT_FALSE(queue_at(nodes.node(1), "q"));
}

}  // namespace
}  // namespace lvt::broker
