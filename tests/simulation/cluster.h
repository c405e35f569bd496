// Cluster has the nodes, flows and clients of one run, and lets their time pass.
#pragma once

#include "tests/simulation/client.h"

namespace lvt::broker::sim {

class Cluster {
public:
    explicit Cluster(std::uint64_t seed) : platform(seed) {}
    ~Cluster();
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;

    Node& add_node() { return nodes.emplace_back(platform, story); }
    Node& any_node() { return nodes[platform.below(nodes.size())]; }
    bool chance(std::uint64_t one_in) { return platform.below(one_in) == 0; }
    /// Starts all nodes, and returns when they are one cluster with its shards.
    void form();
    /// Returns when all nodes know the queue.
    void declare(
        const Bytes& queue, const Node& home, bool is_replicated, amqp::Table arguments = {});
    Flow& add_flow(const Bytes& queue);
    void add(std::unique_ptr<Client> client) { clients_.push_back(std::move(client)); }

    void pass(Milliseconds duration);
    /// Ends the run if the condition does not hold within two minutes.
    void await(const std::function<bool()>& condition, std::string_view rule);
    /// Waits until the consumers have got all confirmed messages, and the queues are empty.
    void await_deliveries();
    bool all_nodes(const std::function<bool(const Node&)>& holds) const;

    Platform platform;
    Story story;
    std::deque<Flow> flows;
    std::deque<Node> nodes;
    /// It runs after each step.
    std::function<void()> on_step = [] {};

private:
    std::vector<std::unique_ptr<Client>> clients_;
};

/// Plays each seed on a new cluster, and fails the test with the story of the first violation.
void play_seeds(const std::vector<std::uint64_t>& seeds, const std::function<void(Cluster&)>& play);

}  // namespace lvt::broker::sim
