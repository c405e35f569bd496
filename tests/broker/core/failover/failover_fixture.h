// FailoverTest: a cluster of three nodes, and the steps with which its queue loses the leader.
#pragma once

#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {

/// Node 0 leads the queue "q", and node 1 has the client.
class FailoverTest : public RemoteQueueTest {
protected:
    FailoverTest() {
        home.declare_queue(1, "q");
        publish_numbers(home, "q", 0, 3);
        pass(300);
    }
    void pass(std::int64_t milliseconds) { nodes.advance(Milliseconds{milliseconds}); }
    /// Node 0 still accepts the commands of clients, but cannot replicate them.
    void mute_leader() {
        nodes.mute(0, 1);
        nodes.mute(0, 2);
    }
    void kill_leader() {
        nodes.run();
        nodes.crash(0);
        pass(2000);
    }
    void lose_majority() {
        nodes.crash(0);
        nodes.crash(2);
    }
    void regain_majority() {
        nodes.join(1, 2);
        pass(3000);
    }
    void hand_over(ByteView queue, std::size_t from, std::size_t to) {
        const QueueEntry& entry =
            *nodes.node(from).core().topology().find_vhost("/")->find_queue(queue);
        nodes.node(from).begin(HandOverShard{entry.home, cluster::NodeId(to + 1)});
        pass(1000);
    }
    const QueueEntry& entry(std::size_t node, ByteView queue) {
        return *nodes.node(node).core().topology().find_vhost("/")->find_queue(queue);
    }
    /// The others elect a new leader while node 0 has clients' commands that only it knows.
    void depose_leader() {
        nodes.run();
        pass(2000);
        nodes.unmute_all();
        pass(1000);
    }
    /// Declares "work" at node 0 and publishes `messages` to it. Its dead letters go to "dead".
    void declare_work(int messages, amqp::Table arguments = {}) {
        home.declare_queue(1, "dead");
        arguments.add_string("x-dead-letter-exchange", "");
        arguments.add_string("x-dead-letter-routing-key", "dead");
        declare(home, "work", arguments);
        publish_numbers(home, "work", 0, messages);
        pass(300);
    }
    static std::int64_t delivery_count(const Received& delivery) {
        const amqp::TableView headers(
            amqp::Properties(delivery.properties).headers().value_or(ByteView()));
        const auto count = headers.find("x-delivery-count");
        return count ? count->integer().value_or(0) : 0;
    }
    std::vector<Bytes> rest(ByteView queue = "q") {
        SimClient& reader = nodes.client(2);
        reader.consume(1, queue, true);
        pass(100);
        return reader.take_bodies();
    }

    SimCluster nodes{replicating_options()};
    SimClient& home = nodes.client(0);
    SimClient& client = nodes.client(1);
};

}  // namespace lvt::broker
