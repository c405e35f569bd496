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
            const auto notify = [this](const ClientAddress& client, Notice notice) {
                if (notice == Notice::admitted)
                    admitted.insert(client.session.slot);
                else
                    evicted.push_back(client);
            };
            const auto relay = [this, node](NodeId to, Bytes bytes) {
                links[node * kNodes + to.value() - 1].push_back(std::move(bytes));
            };
            const auto on_own_claim = [this](const Bytes& /*key*/, bool is_admitted) {
                own_claims.push_back(is_admitted);
            };
            nodes.emplace_back(NodeId(node + 1), ClientRegistry::Hooks{notify, relay, on_own_claim})
                .set_peers({NodeId((node + 1) % kNodes + 1), NodeId((node + 2) % kNodes + 1)});
        }
    }

    void connect(LaneIndex node) {
        nodes[node].claim("key", {node, {++clients, 1}}, "user", false);
    }

    /// Ends the stream between two nodes, with what is on its way.
    void cut(std::size_t one, std::size_t other) {
        for (const auto& [at, peer] : {std::pair(one, other), std::pair(other, one)}) {
            links[at * kNodes + peer].clear();
            nodes[at].on_relayed({NodeId(peer + 1), Relayed::Kind::unreachable, {}});
        }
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
            nodes[choice % kNodes].on_relayed(relayed);
        }
    }

    void finish() {
        for (ClientRegistry& node : nodes) node.repeat_claims();
        for (std::size_t at = 0; at < 1000; ++at) step(at % (links.size() + 1));
    }

    std::deque<ClientRegistry> nodes;
    std::array<std::deque<Bytes>, std::size_t{kNodes} * kNodes> links;
    std::deque<ClientAddress> evicted;
    std::set<std::uint32_t> admitted;
    std::vector<bool> own_claims;
    std::uint32_t clients = 0;
};

TEST(ClientRegistry, NeverAdmitsTwoClientsAndAlwaysTheOneThatComesAfterAllOthers) {
    for (std::uint64_t seed = 0; seed < 300; ++seed) {
        SeededRandom random(seed);
        Registries all;
        for (int at = 0; at < 100; ++at) {
            if (random.next() % 12 == 0) all.connect(random.next() % Registries::kNodes);
            const std::size_t node = random.next() % Registries::kNodes;
            if (random.next() % 30 == 0) all.cut(node, (node + 1) % Registries::kNodes);
            if (random.next() % 5 == 0) all.nodes[node].repeat_claims();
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

TEST(ClientRegistry, TheNodesOwnClaimLeavesAClientConnected) {
    Registries all;
    all.connect(2);
    all.finish();
    all.nodes[0].claim_if_free("key");
    all.finish();
    EXPECT_EQ(all.own_claims, std::vector{false});
    EXPECT_EQ(all.admitted, std::set{1U});
}

TEST(ClientRegistry, AClientWaitsForTheEndOfTheNodesOwnClaim) {
    Registries all;
    all.nodes[0].claim_if_free("key");
    all.finish();
    all.connect(2);
    all.finish();
    EXPECT_EQ(all.own_claims, std::vector{true});
    EXPECT_TRUE(all.admitted.empty());
    all.nodes[0].release_own("key");
    all.finish();
    EXPECT_EQ(all.admitted, std::set{1U});
}

TEST(ClientRegistry, WaitsForAnUnreachableNodeUntilItIsExpelled) {
    Registries all;
    all.connect(0);
    all.cut(0, 2);
    for (const std::size_t link : {1U, 3U}) all.step(link);
    EXPECT_TRUE(all.admitted.empty());
    EXPECT_EQ(all.nodes[0].awaited_peers(), std::vector{NodeId(3)});
    all.nodes[0].set_peers({NodeId(2)});
    EXPECT_EQ(all.admitted, std::set{1U});
}

}  // namespace
}  // namespace lvt::broker::mqtt
