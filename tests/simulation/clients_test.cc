// STOMP clients and clients in the nodes' processes use replicated and unreplicated queues through
// crashes, stops, power cuts, hangs and partitions. A ledger accounts for every message.
#include "tests/simulation/cluster.h"
#include "tests/simulation/embedded_client.h"
#include "tests/simulation/stomp_client.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

namespace lvt::broker::sim {
namespace {

constexpr int kFlows = 6;
constexpr int kFaults = 5;
constexpr std::size_t kMessagesPerFault = 40;

/// Declares the queue, and returns the node of its next client, which is often the queue's own.
const Node* declare(Cluster& cluster, const Bytes& queue, amqp::Table arguments = {}) {
    const Node& home = cluster.any_node();
    cluster.declare(queue, home, cluster.chance(2), std::move(arguments));
    return cluster.chance(3) ? &home : &cluster.any_node();
}

void add_flow(Cluster& cluster, const Bytes& queue) {
    enum class Route : std::uint8_t { plain, plain_too, limited, worker, dead_letters, count };
    const auto route = static_cast<Route>(cluster.platform.below(std::uint64_t(Route::count)));
    Flow& flow = cluster.add_flow(queue);
    flow.ledger.has_mover = route == Route::worker || route == Route::dead_letters;
    const Bytes last = flow.ledger.has_mover ? queue + "-last" : queue;
    amqp::Table arguments;
    if (route == Route::limited)
        arguments.add_long("x-max-length", 3).add_string("x-overflow", "reject-publish");
    if (route == Route::dead_letters) {
        arguments.add_long("x-message-ttl", 20).add_string("x-dead-letter-exchange", "");
        arguments.add_string("x-dead-letter-routing-key", last);
    }
    const Node& first = *declare(cluster, queue, std::move(arguments));
    const Node& second = flow.ledger.has_mover ? *declare(cluster, last) : first;
    if (route == Route::worker) cluster.add(make_embedded_worker(first, queue, last));
    cluster.add(
        cluster.chance(2) ? make_stomp_publisher(cluster.nodes, flow, cluster.chance(2))
                          : make_embedded_publisher(cluster.any_node(), flow));
    cluster.add(
        cluster.chance(3) ? make_stomp_consumer(cluster.nodes, last, flow.ledger)
                          : make_embedded_consumer(second, last, flow.ledger, !cluster.chance(3)));
}

void disturb(Cluster& cluster, Node& node) {
    Platform& platform = cluster.platform;
    const Milliseconds outage = platform.up_to(Milliseconds(cluster.chance(5) ? 15'000 : 1500));
    switch (platform.below(6)) {
        case 0:
            node.kill();
            break;
        case 1:
            node.begin_stop();
            cluster.await([&] { return !node.is_running(); }, "a node stops");
            break;
        case 2:
            for (Node& one : cluster.nodes) one.kill();
            break;
        case 3:
            cluster.story.note(node.host, "HANGS");
            node.host.paused_until = platform.now + outage;
            break;
        case 4:
            cluster.story.note(node.host, "IS CUT OFF");
            node.host.is_cut_off = true;
            break;
        default:
            cluster.story.note(node.host, "LOSES ITS LINKS");
            return platform.reset_links(node.host);
    }
    cluster.pass(outage);
    cluster.story.note(node.host, "IS BACK");
    node.host.is_cut_off = false;
    for (Node& one : cluster.nodes)
        if (!one.is_running()) one.start();
}

void play(Cluster& cluster) {
    for (int i = 0; i < 3; ++i) {
        Host& host = cluster.add_node().host;
        if (cluster.chance(3)) host.latency = cluster.platform.up_to(Milliseconds(20));
        if (cluster.chance(2)) host.sync_time_max = Milliseconds(100);
    }
    cluster.form();
    for (int i = 0; i < kFlows; ++i) add_flow(cluster, fmt::format("queue-{}", i));
    for (int fault = 0; fault < kFaults; ++fault) {
        for (Flow& flow : cluster.flows) flow.outbox.limit += kMessagesPerFault;
        cluster.pass(cluster.platform.up_to(Milliseconds(350)));
        disturb(cluster, cluster.any_node());
        // Otherwise the next fault meets a cluster that is still recovering.
        if (!cluster.chance(4)) cluster.await_deliveries();
    }
    cluster.await_deliveries();
}

TEST(ClientSimulation, AccountsForEveryMessage) { play_seeds(storage::seeds(12), play); }

}  // namespace
}  // namespace lvt::broker::sim
