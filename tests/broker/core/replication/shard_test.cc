// Tests replicated queues, whose publishes a majority confirms and whose leader fails over.
#include "broker/core/context/session_state.h"
#include "broker/core/replication/shard_leftovers.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

class ShardTest : public RemoteQueueTest {
protected:
    static SimClusterOptions replicated() {
        SimClusterOptions out = options(3);
        out.shards = true;
        out.core.replicate = Replicate::durable;
        out.core.shard_log_bytes_max = 10'000;
        return out;
    }
    const QueueEntry& entry(std::size_t node, ByteView name) {
        return *nodes.node(node).core().topology().find_vhost("/")->find_queue(name);
    }
    /// Returns the index of the queue's leader, as `node` knows it.
    std::size_t server(std::size_t node, ByteView name) {
        return static_cast<std::size_t>(entry(node, name).server.value()) - 1;
    }
    /// Cuts all links of the node.
    void isolate(std::size_t index) {
        for (std::size_t other = 0; other < 3; ++other)
            if (other != index && nodes.joined(index, other)) nodes.cut(index, other);
        nodes.run();
    }

    void rejoin(std::size_t index) {
        for (std::size_t other = 0; other < 3; ++other)
            if (other != index) nodes.join(index, other);
        nodes.run();
    }
    /// Leases the unacknowledged messages of the node's clients for `time`, as the SQS endpoint
    /// does.
    void lease_all(std::size_t node, Milliseconds time) {
        SimBroker& broker = nodes.node(node);
        const Time now = broker.clock().now();
        const MessageLease lease{static_cast<std::uint64_t>((now.wall + time).count()), 1};
        const auto lanes = static_cast<LaneIndex>(broker.core().sessions().size());
        for (LaneIndex lane = 0; lane < lanes; ++lane) {
            CommandBatch batch;
            for (const auto& session : broker.core().sessions()[lane]) {
                ChannelState* const channel = session ? session->channel(ChannelId(1)) : nullptr;
                std::vector<LeasedMessage> messages;
                for (const auto& consumer : channel ? channel->consumers : none_)
                    if (consumer)
                        consumer->unacked.for_each([&](const Unacked& one) {
                            messages.push_back({consumer->slot, one.index, 1, lease});
                        });
                if (!messages.empty())
                    batch.emplace_back(Lease{session->id, ChannelId(1), 0, std::move(messages)});
            }
            broker.core().apply(lane, batch, now);
        }
        broker.end_turn();
        nodes.advance(Milliseconds{300});
    }
    storage::QueueState state(std::size_t node, ByteView name) {
        return without_sizes(entry(node, name).record()->state(entry(node, name).uid));
    }

    SimCluster nodes{replicated()};

private:
    const std::vector<std::unique_ptr<Consumer>> none_{};
};

INSTANTIATE_TEST_SUITE_P(Modes, ShardTest, remote_modes(), name_of_mode);

TEST_P(ShardTest, TheDeclaringNodeLeadsTheQueue) {
    for (std::size_t i = 0; i < 3; ++i) {
        const Bytes name = "q" + std::to_string(i);
        nodes.client(i).declare_queue(1, name);
        nodes.run();
        for (std::size_t node = 0; node < 3; ++node) {
            EXPECT_TRUE(entry(node, name).replicated);
            EXPECT_EQ(server(node, name), i);
        }
    }
}

TEST_P(ShardTest, EveryMemberReclaimsTheSpaceOfAConsumedBacklog) {
    SimClient& client = nodes.client(0);
    client.declare_queue(1, "q");
    for (int round = 0; round < 2; ++round) {
        publish_numbers(client, "q", 0, 50);
        nodes.advance(Milliseconds{500});
        for (std::size_t node = 0; node < 3; ++node) nodes.node(node).store().retire_early();
        nodes.advance(Milliseconds{500});
        for (std::size_t node = 0; node < 3; ++node)
            EXPECT_EQ(nodes.node(node).store().cold_messages(), 50u) << node;
        for (int i = 0; i < 50; ++i) ASSERT_TRUE(client.get(1, "q"));
        nodes.advance(Milliseconds{2000});
        for (std::size_t node = 0; node < 3; ++node)
            EXPECT_EQ(nodes.node(node).store().cold_messages(), 0u) << node;
    }
}

TEST_P(ShardTest, AllMembersHaveWhatIsConfirmed) {
    SimClient& home = nodes.client(0);
    SimClient& away = nodes.client(1);
    home.declare_queue(1, "q");
    confirm_mode(home);
    confirm_mode(away);
    publish_numbers(home, "q", 0, 50);
    publish_numbers(away, "q", 50, 50);
    EXPECT_EQ(confirms(home), std::pair(50ul, 0ul));
    EXPECT_EQ(confirms(away), std::pair(50ul, 0ul));
    nodes.advance(Milliseconds{500});
    for (std::size_t node = 0; node < 3; ++node) {
        const QueueRecord* const record = entry(node, "q").record();
        ASSERT_TRUE(record);
        EXPECT_EQ(record->count(), 100u);
    }
}

TEST_P(ShardTest, AMemberThatWasDownForLongCopiesTheQueues) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    home.declare_queue(1, "empty");
    publish_numbers(home, "q", 0, 20);
    nodes.advance(Milliseconds{300});
    isolate(2);
    const Bytes large(600'000, 'x');
    home.publish(1, "", "q", large);
    for (int i = 0; i < 30; ++i) {
        publish_numbers(home, "q", 20 + 10 * i, 10);
        publish_numbers(home, "empty", 0, 10);
        nodes.advance(Milliseconds{50});
    }
    for (int i = 0; i < 5; ++i) EXPECT_TRUE(home.get(1, "q"));
    while (home.get(1, "empty")) {
    }
    ASSERT_LT(state(2, "q").next_seq, 30u);
    rejoin(2);
    nodes.advance(Milliseconds{1000});
    publish_numbers(home, "q", 320, 10);
    nodes.advance(Milliseconds{1000});
    for (const ByteView name : {"q", "empty"}) {
        EXPECT_EQ(state(2, name).next_seq, state(0, name).next_seq);
        EXPECT_TRUE(state(2, name) == state(0, name));
    }
    isolate(0);
    nodes.advance(Milliseconds{3000});
    SimClient& there = nodes.client(2);
    qos(there, 1000);
    there.consume(1, "q");
    std::vector<Bytes> expected = numbers(5, 15);
    expected.push_back(large);
    for (const Bytes& body : numbers(20, 310)) expected.push_back(body);
    nodes.advance(Milliseconds{200});
    EXPECT_EQ(bodies(deliveries(there)), expected);
}

TEST_P(ShardTest, LeasesSurviveAFailover) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 3);
    qos(home, 1);
    home.consume(1, "q");
    ASSERT_EQ(bodies(deliveries(home)), numbers(0, 1));
    lease_all(0, Milliseconds{5000});
    isolate(0);
    nodes.advance(Milliseconds{3000});
    SimClient& there = nodes.client(1);
    there.consume(1, "q");
    EXPECT_EQ(bodies(deliveries(there)), numbers(1, 2));
    nodes.advance(Milliseconds{2000});
    EXPECT_EQ(bodies(deliveries(there)), numbers(0, 1));
}

TEST_P(ShardTest, ANodeThatIsRemovedIsReplaced) {
    for (const bool is_there : {true, false}) {
        SCOPED_TRACE(is_there ? "it leaves" : "it is dead");
        SimClusterOptions options = replicated();
        options.nodes = 4;
        options.without_shards = 1;
        SimCluster four(options);
        const auto entry = [&](std::size_t node) -> const QueueEntry& {
            return *four.node(node).core().topology().find_vhost("/")->find_queue("q");
        };
        SimClient& home = four.client(0);
        home.declare_queue(1, "q");
        for (int i = 0; i < 30; ++i) {
            publish_numbers(home, "q", 10 * i, 10);
            four.advance(Milliseconds{50});
        }
        ASSERT_EQ(entry(1).server, cluster::NodeId{1});
        if (!is_there)
            for (std::size_t other = 1; other < 4; ++other) four.cut(0, other);
        four.advance(Milliseconds{500});
        four.place_shards({1, 2, 3});
        four.advance(Milliseconds{5000});
        EXPECT_EQ(entry(1).shard->find(cluster::NodeId{1})->part, ShardPart::left);
        EXPECT_NE(entry(1).server, cluster::NodeId{1});
        ASSERT_TRUE(entry(3).record());
        EXPECT_EQ(entry(3).record()->count(), 300u);
        // The new member and one of the others form a majority.
        if (is_there) four.cut(0, 1);
        four.cut(1, 2), four.cut(1, 3);
        four.advance(Milliseconds{3000});
        SimClient& there = four.client(3);
        qos(there, 1000);
        there.consume(1, "q");
        four.advance(Milliseconds{200});
        EXPECT_EQ(bodies(deliveries(there)), numbers(0, 300));
    }
}

TEST_P(ShardTest, TheLeadershipIsHandedOverOnRequest) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    confirm_mode(home);
    publish_numbers(home, "q", 0, 10);
    nodes.node(0).begin(HandOverShard{entry(0, "q").home, cluster::NodeId{3}});
    publish_numbers(home, "q", 10, 10);
    nodes.advance(Milliseconds{1000});
    EXPECT_EQ(server(0, "q"), 2u);
    EXPECT_EQ(server(1, "q"), 2u);
    EXPECT_EQ(confirms(home), std::pair(20ul, 0ul));
    const std::vector<ShardStatus> there = nodes.node(2).core().shard_status();
    const auto status = std::ranges::find(there, entry(2, "q").home, &ShardStatus::shard);
    ASSERT_NE(status, there.end());
    EXPECT_EQ(status->state, cluster::GroupState::leader);
    EXPECT_EQ(status->committed, status->last);
    EXPECT_EQ(status->stored, status->last);
    EXPECT_TRUE(status->commit_time);
}

TEST_P(ShardTest, ARemovedMemberRejoins) {
    for (const bool restarts : {false, true}) {
        SCOPED_TRACE(restarts ? "after a restart" : "in the same process");
        const Bytes name = restarts ? "r" : "q";
        SimClient& home = nodes.client(0);
        home.declare_queue(1, name);
        publish_numbers(home, name, 0, 50);
        nodes.advance(Milliseconds{500});
        const cluster::NodeId shard = entry(0, name).home;
        const auto change = [&](ShardPart part) {
            ChangeDefinitions request;
            request.commands.emplace_back(ChangeShard{shard, cluster::NodeId{3}, part});
            nodes.node(1).begin(std::move(request));
            nodes.advance(Milliseconds{3000});
        };
        const auto part = [&] { return entry(0, name).shard->find(cluster::NodeId{3})->part; };
        change(ShardPart::leaves);
        EXPECT_EQ(part(), ShardPart::left);
        if (restarts) {
            nodes.crash(2);
            rejoin(2);
        }
        for (int i = 5; i < 30; ++i) {
            publish_numbers(home, name, 10 * i, 10);
            nodes.advance(Milliseconds{50});
        }
        EXPECT_LT(state(2, name).next_seq, state(0, name).next_seq);
        change(ShardPart::keeps);
        EXPECT_EQ(part(), ShardPart::keeps);
        EXPECT_TRUE(state(2, name) == state(0, name));
        // The node votes again: it forms a majority with the leader.
        isolate(1);
        confirm_mode(home);
        publish_numbers(home, name, 300, 10);
        nodes.advance(Milliseconds{3000});
        EXPECT_EQ(confirms(home), std::pair(10ul, 0ul));
        nodes.join(0, 1), nodes.join(1, 2);
        nodes.advance(Milliseconds{1000});
    }
}

TEST_P(ShardTest, ARemovedMemberFreesMessagesThatAreSettledLater) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 50);
    const auto change = [&](ShardPart part) {
        ChangeDefinitions request;
        request.commands.emplace_back(ChangeShard{entry(0, "q").home, cluster::NodeId{3}, part});
        nodes.node(1).begin(std::move(request));
        nodes.advance(Milliseconds{3000});
    };
    nodes.advance(Milliseconds{500});
    change(ShardPart::leaves);
    publish_numbers(home, "q", 50, 50);
    for (const std::uint64_t left : {20, 0}) {
        for (int i = 0; i < 30; ++i) ASSERT_TRUE(home.get(1, "q"));
        nodes.advance(2 * ShardLeftovers::kInterval);
        EXPECT_EQ(state(2, "q").live_messages, left);
    }
    change(ShardPart::keeps);
    EXPECT_EQ(state(2, "q").live_messages, 40u);
    EXPECT_EQ(state(2, "q").settled, state(0, "q").settled);
    EXPECT_EQ(state(2, "q").floor, state(0, "q").floor);
}

TEST_P(ShardTest, TheLastMemberDeliversAfterAnUnreachableOneIsRemoved) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 5);
    const auto take_away = [&](std::uint64_t node) {
        ChangeDefinitions request;
        request.commands.emplace_back(
            ChangeShard{entry(0, "q").home, cluster::NodeId{node}, ShardPart::leaves});
        nodes.node(0).begin(std::move(request));
        nodes.advance(Milliseconds{3000});
    };
    take_away(3);
    isolate(1);
    take_away(2);
    ASSERT_EQ(entry(0, "q").shard->find(cluster::NodeId{2})->part, ShardPart::left);
    home.consume(1, "q", true);
    nodes.advance(Milliseconds{100});
    EXPECT_EQ(home.take_bodies().size(), 5u);
}

TEST_P(ShardTest, AnotherNodeLeadsWhenTheLeaderIsLost) {
    SimClient& home = nodes.client(0);
    SimClient& away = nodes.client(1);
    home.declare_queue(1, "q");
    confirm_mode(away);
    publish_numbers(away, "q", 0, 100);
    EXPECT_EQ(confirms(away), std::pair(100ul, 0ul));
    isolate(0);
    nodes.advance(Milliseconds{1500});
    ASSERT_NE(server(1, "q"), 0u);
    EXPECT_EQ(server(2, "q"), server(1, "q"));
    qos(away, 200);
    away.consume(1, "q");
    const auto got = deliveries(away);
    EXPECT_EQ(bodies(got), numbers(0, 100));
}

TEST_P(ShardTest, ClientsKeepUnackedMessagesThroughAFailover) {
    SimClient& home = nodes.client(0);
    SimClient& away = nodes.client(1);
    SimClient& third = nodes.client(2);
    home.declare_queue(1, "q");
    publish_numbers(home, "q", 0, 10);
    for (SimClient* const client : {&away, &third}) {
        qos(*client, 3);
        client->consume(1, "q");
    }
    const auto held = deliveries(away);
    const auto others = deliveries(third);
    ASSERT_EQ(held.size(), 3u);
    ASSERT_EQ(others.size(), 3u);
    nodes.advance(Milliseconds{300});
    nodes.crash(0);
    // This ack is sent while the queue has no leader.
    away.ack(1, tag_of(held[0]));
    nodes.advance(Milliseconds{1000});
    const auto next = deliveries(away);
    ASSERT_EQ(bodies(next).size(), 1u);
    EXPECT_TRUE(deliveries(third).empty());
    std::set<Bytes> seen;
    for (const auto* const all : {&held, &others, &next})
        for (const Received& one : *all) EXPECT_TRUE(seen.insert(one.body).second) << one.body;
    // The acks take effect, and free the credit for the remaining messages.
    for (const auto* const one : {&held[1], &held[2], &next[0]}) away.ack(1, tag_of(*one));
    for (const Received& one : others) third.ack(1, tag_of(one));
    nodes.advance(Milliseconds{1000});
    for (SimClient* const client : {&away, &third}) {
        for (const Received& one : deliveries(*client)) {
            EXPECT_TRUE(seen.insert(one.body).second) << one.body;
            client->ack(1, tag_of(one));
        }
    }
    nodes.advance(Milliseconds{1000});
    EXPECT_EQ(seen.size(), 10u);
    for (std::size_t node = 1; node < 3; ++node) EXPECT_EQ(state(node, "q").live_messages, 0u);
}

TEST_P(ShardTest, ConsumersKeepUnackedMessagesThroughAHandover) {
    SimClient& home = nodes.client(0);
    home.declare_queue(1, "q");
    qos(home, 5);
    home.consume(1, "q");
    publish_numbers(home, "q", 0, 8);
    const auto held = deliveries(home);
    ASSERT_EQ(bodies(held), numbers(0, 5));
    for (const std::uint64_t to : {2, 3, 1}) {
        nodes.node(server(0, "q")).begin(HandOverShard{entry(0, "q").home, cluster::NodeId{to}});
        nodes.advance(Milliseconds{1000});
        ASSERT_EQ(server(0, "q"), to - 1);
        EXPECT_TRUE(home.take_all().empty());
    }
    for (const Received& one : held) home.ack(1, tag_of(one));
    nodes.advance(Milliseconds{300});
    const auto rest = deliveries(home);
    EXPECT_EQ(bodies(rest), numbers(5, 3));
    EXPECT_EQ(tag_of(rest.front()), tag_of(held.back()) + 1);
    EXPECT_FALSE(std::get<amqp::BasicDeliver>(rest.front().method).redelivered);
}

TEST_P(ShardTest, TheActiveConsumerStaysTheOne) {
    SimClient& home = nodes.client(0);
    amqp::Table single;
    single.add_bool("x-single-active-consumer", true);
    declare(home, "q", single);
    SimClient& waiting = nodes.client(1);
    SimClient& active = nodes.client(2);
    active.consume(1, "q");
    nodes.run();
    waiting.consume(1, "q");
    publish_numbers(home, "q", 0, 2);
    ASSERT_EQ(deliveries(active).size(), 2u);
    nodes.advance(Milliseconds{300});
    nodes.crash(0);
    nodes.advance(Milliseconds{1000});
    publish_numbers(active, "q", 2, 3);
    nodes.advance(Milliseconds{300});
    EXPECT_EQ(bodies(deliveries(active)), numbers(2, 3));
    EXPECT_TRUE(deliveries(waiting).empty());
}

TEST_P(ShardTest, ExistingQueuesMigrateWhileInUse) {
    SimClusterOptions options = replicated();
    options.shards = false;
    SimCluster cluster(options);
    const auto entry = [&](std::size_t node, ByteView name) -> const QueueEntry& {
        return *cluster.node(node).core().topology().find_vhost("/")->find_queue(name);
    };
    SimClient& home = cluster.client(0);
    SimClient& away = cluster.client(1);
    for (const ByteView name : {"q", "busy"}) home.declare_queue(1, Bytes(name));
    SimClient& there = cluster.client(2);
    publish_numbers(home, "q", 0, 40);
    for (int i = 0; i < 5; ++i) EXPECT_TRUE(home.get(1, "q"));
    confirm_mode(home);
    confirm_mode(there);
    qos(away, 1000);
    away.consume(1, "busy");
    ASSERT_FALSE(entry(0, "q").replicated);
    // Step by step, the shard is founded, the queues migrate into it, and it grows.
    for (int i = 0; i < 12; ++i) {
        cluster.look_after_shards();
        publish_numbers(there, "q", 40 + 10 * i, 10);
        publish_numbers(home, "busy", 10 * i, 10);
        cluster.advance(Milliseconds{500});
    }
    EXPECT_EQ(confirms(home), std::pair(120ul, 0ul));
    EXPECT_EQ(confirms(there), std::pair(120ul, 0ul));
    EXPECT_EQ(bodies(deliveries(away)), numbers(0, 120));
    for (std::size_t node = 0; node < 3; ++node) {
        ASSERT_TRUE(entry(node, "q").replicated);
        EXPECT_EQ(entry(node, "q").shard->staying_replicas(), 3u);
        ASSERT_TRUE(entry(node, "q").record()) << node;
        EXPECT_EQ(entry(node, "q").record()->count(), 155u) << node;
    }
    for (std::size_t other = 1; other < 3; ++other) cluster.cut(0, other);
    cluster.advance(Milliseconds{3000});
    qos(there, 1000);
    there.consume(1, "q");
    cluster.advance(Milliseconds{200});
    EXPECT_EQ(bodies(deliveries(there)), numbers(5, 155));
    // The earlier consumer continues at the new leader.
    publish_numbers(there, "busy", 120, 10);
    cluster.advance(Milliseconds{200});
    EXPECT_GE(deliveries(away).size(), 10u);
}

}  // namespace
}  // namespace lvt::broker
