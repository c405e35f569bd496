#include "broker/mqtt/node/client_registry.h"

#include "protocol/base/random.h"

#include <gtest/gtest.h>

#include <deque>
#include <set>

namespace lvt::broker::mqtt {
namespace {

using cluster::NodeId;

/// Three registries whose links keep their order. A client's lane is the index of its node.
class Registries {
public:
    static constexpr LaneIndex kNodes = 3;

    Registries() {
        for (LaneIndex node = 0; node < kNodes; ++node) {
            nodes.emplace_back(
                ClientRegistry::Hooks{
                    [this](const ClientAddress& client) { admitted.insert(client.session.slot); },
                    [this](const ClientAddress& client) { evicted.push_back(client); },
                    [this, node](NodeId to, Bytes bytes) {
                        links[node * kNodes + to.value() - 1].push_back(std::move(bytes));
                    }});
        }
    }

    void connect(LaneIndex node) {
        std::vector<NodeId> peers;
        for (LaneIndex other = 0; other < kNodes; ++other)
            if (other != node) peers.emplace_back(other + 1);
        nodes[node].claim("key", {node, {++clients, 1}}, peers);
    }

    /// Passes one message of a link, or with a higher number closes an evicted client.
    void step(std::size_t choice) {
        if (choice >= links.size() && !evicted.empty()) {
            const ClientAddress client = evicted.front();
            evicted.pop_front();
            admitted.erase(client.session.slot);
            nodes[client.lane].release("key", client);
        } else if (choice < links.size() && !links[choice].empty()) {
            const Relayed relayed{
                NodeId(choice / kNodes + 1), Relayed::Kind::message, links[choice].front()};
            links[choice].pop_front();
            nodes[choice % kNodes].on_relayed(relayed, NodeId(choice % kNodes + 1));
        }
    }

    void finish() {
        for (std::size_t at = 0; at < 1000; ++at) step(at % (links.size() + 1));
    }

    std::deque<ClientRegistry> nodes;
    std::array<std::deque<Bytes>, std::size_t{kNodes} * kNodes> links;
    std::deque<ClientAddress> evicted;
    std::set<std::uint32_t> admitted;
    std::uint32_t clients = 0;
};

TEST(ClientRegistry, NeverAdmitsTwoClientsAndAlwaysTheOneThatComesAfterAllOthers) {
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        SeededRandom random(seed);
        Registries all;
        for (int at = 0; at < 100; ++at) {
            if (random.next() % 12 == 0) all.connect(random.next() % Registries::kNodes);
            all.step(random.next() % (all.links.size() + 2));
            ASSERT_LE(all.admitted.size(), 1U) << "seed " << seed;
        }
        all.finish();
        all.connect(0);
        all.finish();
        ASSERT_EQ(all.admitted, std::set{all.clients}) << "seed " << seed;
    }
}

TEST(ClientRegistry, OneOfThreeSimultaneousClientsStays) {
    Registries all;
    for (LaneIndex node = 0; node < Registries::kNodes; ++node) all.connect(node);
    all.finish();
    EXPECT_EQ(all.admitted, std::set{3U});
}

TEST(ClientRegistry, AClientThatHasStoppedWaitingWinsAgainstALateClaim) {
    Registries all;
    all.connect(2);
    all.connect(0);
    all.nodes[0].stop_waiting("key", {0, {all.clients, 1}});
    all.finish();
    EXPECT_EQ(all.admitted, std::set{all.clients});
    EXPECT_FALSE(all.nodes[2].is_claimed("key"));
}

TEST(ClientRegistry, AProbeFindsAClientAndLeavesItConnected) {
    Registries all;
    all.connect(2);
    all.finish();
    std::map<Bytes, bool> found;
    for (const Bytes key : {"key", "other"})
        all.nodes[0].probe(key, {NodeId(2), NodeId(3)}, [&found, key](bool is_connected) {
            found[key] = is_connected;
        });
    all.finish();
    EXPECT_EQ(found, (std::map<Bytes, bool>{{"key", true}, {"other", false}}));
    EXPECT_EQ(all.admitted, std::set{1U});
}

TEST(ClientRegistry, DoesNotWaitForAnUnreachableNode) {
    Registries all;
    all.connect(0);
    for (const NodeId peer : {NodeId(2), NodeId(3)}) {
        EXPECT_TRUE(all.admitted.empty());
        all.nodes[0].on_relayed({peer, Relayed::Kind::unreachable, {}}, NodeId(1));
    }
    EXPECT_EQ(all.admitted, std::set{1U});
}

}  // namespace
}  // namespace lvt::broker::mqtt
