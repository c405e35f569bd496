// A change that one node has confirmed is known to all, because a client may use any of them next.
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

/// A lease lasts this long on a slow clock.
constexpr Milliseconds kLongestLease{3340};

class ChangeOfDefinitions : public RemoteQueueTest {
protected:
    static amqp::QueueDeclare named(ByteView name) {
        amqp::QueueDeclare declare;
        declare.queue = name;
        return declare;
    }
    bool is_known(std::size_t node, ByteView queue) {
        return cluster.node(node).core().topology().find_vhost("/")->find_queue(queue);
    }
    /// Expects the reply only after the other node has resumed.
    template <class Answer>
    void expect_waiting(SimClient& client, std::uint16_t channel, const amqp::Method& method) {
        cluster.freeze(1);
        client.send(channel, method);
        EXPECT_TRUE(client.take_all().empty());
        cluster.wake(1);
        client.expect<Answer>();
    }
};

TEST_P(ChangeOfDefinitions, IsAnsweredWhenTheOtherNodeHasMadeIt) {
    SimClient& client = cluster.client(0);
    expect_waiting<amqp::QueueDeclareOk>(client, 1, named("q"));
    amqp::ExchangeDeclare exchange;
    exchange.exchange = "x";
    exchange.type = "fanout";
    expect_waiting<amqp::ExchangeDeclareOk>(client, 1, exchange);
    amqp::QueueBind bind;
    bind.queue = "q";
    bind.exchange = "x";
    expect_waiting<amqp::QueueBindOk>(client, 1, bind);
    amqp::QueueDelete remove;
    remove.queue = "q";
    expect_waiting<amqp::QueueDeleteOk>(client, 1, remove);
}

TEST_P(ChangeOfDefinitions, ThatComesWithAConnectionsEndIsWaitedFor) {
    SimClient& client = cluster.client(0);
    amqp::QueueDeclare declare = named("mine");
    declare.exclusive = true;
    client.call<amqp::QueueDeclareOk>(1, declare);
    expect_waiting<amqp::ConnectionCloseOk>(client, 0, amqp::ConnectionClose{});
    EXPECT_FALSE(is_known(1, "mine"));
}

TEST_P(ChangeOfDefinitions, WaitsOnceForANodeThatHangs) {
    SimClient& client = cluster.client(0);
    cluster.freeze(1);
    client.send(1, named("first"));
    cluster.run();
    cluster.advance(kLongestLease / 2);
    EXPECT_TRUE(client.take_all().empty());
    cluster.advance(kLongestLease / 2);
    client.expect<amqp::QueueDeclareOk>();
    client.call<amqp::QueueDeclareOk>(1, named("second"));
    EXPECT_FALSE(is_known(1, "first"));
    // Once the node has caught up, changes wait for it again.
    cluster.wake(1);
    cluster.run();
    expect_waiting<amqp::QueueDeclareOk>(client, 1, named("third"));
}

TEST_P(ChangeOfDefinitions, WaitsForAnUnreachableNodeWhileItHasALease) {
    SimClient& client = cluster.client(0);
    cluster.freeze(1);
    client.send(1, named("q"));
    cluster.cut(0, 1);
    EXPECT_TRUE(client.take_all().empty());
    cluster.advance(kLongestLease);
    client.expect<amqp::QueueDeclareOk>();
}

TEST_P(ChangeOfDefinitions, ThatIsUndoneMeanwhileIsAnsweredAsDone) {
    SimClient& client = cluster.client(0);
    cluster.freeze(1);
    client.send(1, named("q"));
    cluster.run();
    cluster.node(0).begin(RemoveQueue{"/", "q", false, false});
    cluster.run();
    ASSERT_FALSE(is_known(0, "q"));
    cluster.wake(1);
    EXPECT_EQ(client.expect<amqp::QueueDeclareOk>().queue, "q");
}

INSTANTIATE_TEST_SUITE_P(Modes, ChangeOfDefinitions, remote_modes(), name_of_mode);

}  // namespace
}  // namespace lvt::broker
