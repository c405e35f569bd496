// Restarts some or all nodes of a cluster at once. Its non-durable exchanges last for as long as any
// node keeps running.
#include "broker/core/topology/topology.h"
#include "tests/simulation/cluster.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

namespace lvt::broker::sim {
namespace {

bool has_exchange(const Node& node) {
    return node.topology().find_vhost("/")->find_exchange("news") != nullptr;
}

void declare_exchange(const Node& node) {
    const PutExchange exchange{"/", "news", "fanout", false, false, false, {}};
    node.parts().thread->administer(ChangeDefinitions{{exchange}, {}}, [](const AdminReply&) {});
}

void form_with_exchange(Cluster& cluster) {
    for (int count = 0; count < 3; ++count) cluster.add_node();
    cluster.form();
    declare_exchange(cluster.any_node());
    cluster.await([&] { return cluster.all_nodes(has_exchange); }, "an exchange is declared");
}

/// Kills all nodes but `spared`, and starts them again.
void restart_others(Cluster& cluster, const Node& spared) {
    for (Node& node : cluster.nodes)
        if (&node != &spared) node.kill();
    for (Node& node : cluster.nodes)
        if (&node != &spared) node.start();
}

void await_open_nodes(Cluster& cluster) {
    for (const Node& node : cluster.nodes)
        cluster.await([&] { return !node.is_running() || node.is_open(); }, "a node starts");
    cluster.pass(Milliseconds(2000));
}

TEST(RestartSimulation, ASlowSurvivorKeepsTheExchanges) {
    play_seeds(storage::seeds(10), [](Cluster& cluster) {
        form_with_exchange(cluster);
        Node& survivor = cluster.any_node();
        survivor.host.paused_until = cluster.platform.now + Milliseconds(2500);
        restart_others(cluster, survivor);
        await_open_nodes(cluster);
        require(cluster.all_nodes(has_exchange), "the exchange stays");
    });
}

TEST(RestartSimulation, ARestartOfAllEndsTheExchanges) {
    play_seeds(storage::seeds(10), [](Cluster& cluster) {
        form_with_exchange(cluster);
        Node& last = cluster.any_node();
        last.kill();
        restart_others(cluster, last);
        if (cluster.chance(2)) last.start();
        await_open_nodes(cluster);
        for (const Node& node : cluster.nodes)
            require(!node.is_running() || !has_exchange(node), "the exchange ends");
    });
}

/// Kills all nodes, and starts the first two. Returns while they wait for the third.
void restart_two_of_three(Cluster& cluster) {
    cluster.nodes[2].kill();
    restart_others(cluster, cluster.nodes[2]);
    cluster.await([&] { return !cluster.nodes[0].status().leader.empty(); }, "a leader is known");
    cluster.pass(Milliseconds(1500));
    require(!cluster.nodes[0].is_open(), "a node waits for the third");
    NodeFacts facts;
    cluster.nodes[0].parts().member->describe(facts);
    require(facts.cannot_serve.starts_with("this node is starting"), "its health checks fail");
}

TEST(RestartSimulation, ANodeThatHangsInItsStartLeavesNewExchangesAlone) {
    play_seeds(storage::seeds(5), [](Cluster& cluster) {
        form_with_exchange(cluster);
        restart_two_of_three(cluster);
        cluster.nodes[0].host.paused_until = cluster.platform.now + Milliseconds(30'000);
        cluster.nodes[1].kill();
        for (const std::size_t other : {1U, 2U}) cluster.nodes[other].start();
        cluster.await([&] { return cluster.nodes[1].is_open(); }, "two nodes serve");
        declare_exchange(cluster.nodes[1]);
        await_open_nodes(cluster);
        require(cluster.all_nodes(has_exchange), "the new exchange stays");
    });
}

TEST(RestartSimulation, ANodeDoesNotOpenWithExchangesThatItWillDelete) {
    play_seeds(storage::seeds(5), [](Cluster& cluster) {
        form_with_exchange(cluster);
        restart_two_of_three(cluster);
        cluster.nodes[1].kill();
        cluster.pass(Milliseconds(20'000));
        require(!cluster.nodes[0].is_open(), "the node stays closed");
        cluster.nodes[1].start();
        await_open_nodes(cluster);
        require(!has_exchange(cluster.nodes[0]), "the exchange ends");
    });
}

}  // namespace
}  // namespace lvt::broker::sim
