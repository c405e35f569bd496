// Logins by a backend that answers late, and principals without a record in the topology.
#include "broker/core/topology/topology.h"
#include "tests/broker/auth/late_backend.h"
#include "tests/broker/core/support/sim_cluster.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

constexpr ByteView kOwnNames = "^(own.*|amq.default)$";

class LateLogin : public testing::Test {
protected:
    SimOptions single_options() const {
        SimOptions options;
        options.login_backend = backend_;
        return options;
    }
    SimClusterOptions cluster_options() const {
        SimClusterOptions options;
        options.nodes = 3;
        options.shards = true;
        options.core.replicate = Replicate::durable;
        options.login_backend = backend_;
        return options;
    }
    /// Returns a client whose login waits for the backend.
    static SimClient& begin(SimBroker& broker) {
        SimClient& client = broker.begin_login("", "token");
        EXPECT_TRUE(client.take_all().empty());
        return client;
    }
    /// Returns a client with channel 1 open.
    SimClient& log_in(SimBroker& broker, Principal principal) {
        SimClient& client = begin(broker);
        backend_->answer({std::move(principal)});
        client.open_vhost("/");
        client.open_channel(1);
        return client;
    }
    static std::uint16_t refusal_of_get(SimClient& client, ByteView queue) {
        amqp::BasicGet get;
        get.queue = queue;
        return client.call<amqp::ChannelClose>(1, get).reply_code;
    }

    std::shared_ptr<LateBackend> backend_ = std::make_shared<LateBackend>();
    SimBroker broker_{single_options()};
};

TEST_F(LateLogin, DelaysNoOtherClientAndGrantsOnlyItsRights) {
    SimClient& late = begin(broker_);
    SimClient& guest = broker_.connect();
    guest.open_channel(1);
    guest.declare_queue(1, "other");

    backend_->answer({granted("ann", kOwnNames)});
    late.open_vhost("/");
    late.open_channel(1);
    late.declare_queue(1, "own");
    // The user_id must be the name that the backend chose.
    late.publish_with(1, "", "own", ByteView("\0\x10\3ann", 6), "hello");

    EXPECT_EQ(late.get(1, "own").value().body, "hello");
    EXPECT_EQ(refusal_of_get(late, "other"), 403);
    EXPECT_EQ(broker_.core().topology().find_user("ann"), nullptr);
}

TEST_F(LateLogin, DoesNotInheritTheRightsOfAUserWithTheSameName) {
    SimClient& client = log_in(broker_, granted("guest", kOwnNames));
    EXPECT_EQ(refusal_of_get(client, "other"), 403);
}

TEST_F(LateLogin, FollowsTheRecordIfTheBackendGrantsNoRights) {
    SimClient& client = log_in(broker_, Principal{"guest"});
    client.declare_queue(1, "q");
    broker_.administer(ChangeDefinitions{{PutPermissions{"guest", "/", "", "", ""}}});
    EXPECT_EQ(refusal_of_get(client, "q"), 403);
}

TEST_F(LateLogin, IsRefusedByTheBackendOrWithoutAnyRights) {
    for (const LoginResult& result :
         {LoginResult{std::nullopt, "a secret reason"}, LoginResult{Principal{"no record"}}}) {
        SimClient& client = begin(broker_);
        backend_->answer(result);
        const auto close = client.expect<amqp::ConnectionClose>();
        EXPECT_EQ(close.reply_code, 403);
        EXPECT_EQ(close.reply_text.find("secret"), Bytes::npos);
    }
}

TEST_F(LateLogin, LeavesNoSessionIfTheClientHasGone) {
    SimClient& client = begin(broker_);
    client.drop();
    broker_.run();
    EXPECT_TRUE(client.closed_by_broker());

    backend_->answer({granted("ann", ".*")});
    for (const auto& lane : broker_.core().sessions())
        for (const auto& session : lane) EXPECT_EQ(session, nullptr);
}

TEST_F(LateLogin, EndsWhenThePrincipalExpires) {
    Principal principal = granted("ann", ".*");
    principal.expires_at = broker_.clock().now().wall + Milliseconds(1240);
    SimClient& client = log_in(broker_, principal);

    broker_.advance(Milliseconds(1230));
    EXPECT_TRUE(client.take_all().empty());
    EXPECT_EQ(broker_.core().next_deadline(), broker_.clock().now().monotonic + Milliseconds(10));
    broker_.advance(Milliseconds(10));
    EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
}

TEST_F(LateLogin, HasTheSameRightsOnTheLeaderAndOnFollowers) {
    SimCluster cluster(cluster_options());
    SimClient& guest = cluster.client(0);
    guest.declare_queue(1, "own");
    guest.declare_queue(1, "other");
    for (std::size_t node = 0; node < 3; ++node) {
        SimClient& client = log_in(cluster.node(node), granted("ann", kOwnNames));
        client.call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
        client.publish(1, "", "own", "hello");
        client.expect<amqp::BasicAck>();
        EXPECT_EQ(client.get(1, "own").value().body, "hello");
        EXPECT_EQ(refusal_of_get(client, "other"), 403);
    }
}

TEST_F(LateLogin, RequeuesAtTheLeaderWhenItExpiresOnAnotherNode) {
    SimCluster cluster(cluster_options());
    SimClient& guest = cluster.client(0);
    guest.declare_queue(1, "own");
    guest.publish(1, "", "own", "hello");
    cluster.run();
    for (std::size_t node = 0; node < 3; ++node) {
        Principal principal = granted("ann", kOwnNames);
        principal.expires_at = cluster.node(node).clock().now().wall + Milliseconds(100);
        SimClient& client = log_in(cluster.node(node), principal);
        client.consume(1, "own");
        EXPECT_EQ(client.take_bodies(), std::vector<Bytes>{"hello"});
        cluster.advance(Milliseconds(100));
        EXPECT_EQ(client.expect<amqp::ConnectionClose>().reply_code, 320);
    }
}

}  // namespace
}  // namespace lvt::broker
