// Restarts some or all nodes of a cluster at once. Every node then has the same exchanges.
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

TEST(RestartSimulation, ARestartOfAllKeepsTheExchanges) {
    play_seeds(storage::seeds(10), [](Cluster& cluster) {
        form_with_exchange(cluster);
        Node& last = cluster.any_node();
        last.kill();
        restart_others(cluster, last);
        if (cluster.chance(2)) last.start();
        await_open_nodes(cluster);
        for (const Node& node : cluster.nodes)
            require(!node.is_running() || has_exchange(node), "the exchange stays");
    });
}

TEST(RestartSimulation, ANodeWithoutAMajorityStaysClosedUntilItHasOne) {
    play_seeds(storage::seeds(5), [](Cluster& cluster) {
        form_with_exchange(cluster);
        for (Node& node : cluster.nodes) node.kill();
        cluster.nodes[0].start();
        cluster.pass(Milliseconds(20'000));
        require(!cluster.nodes[0].is_open(), "the node stays closed");
        cluster.nodes[1].start();
        await_open_nodes(cluster);
        require(has_exchange(cluster.nodes[0]), "the exchange stays");
    });
}

}  // namespace
}  // namespace lvt::broker::sim
