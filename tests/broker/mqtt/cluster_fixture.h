// This fixture runs MQTT sessions on three simulated nodes.
#pragma once

#include "tests/broker/core/support/sim_cluster.h"
#include "tests/broker/mqtt/sim_devices.h"

#include <gtest/gtest.h>

namespace lvt::broker::mqtt {

/// Node 0 leads the queues, and the parameter is the index of a node.
class MqttClusterTest : public testing::TestWithParam<std::size_t> {
protected:
    MqttClusterTest() {
        for (std::size_t node = 0; node < 3; ++node)
            mqtt_[node].emplace(cluster_.node(node), node + 1);
    }

    static SimClusterOptions options() {
        SimClusterOptions out;
        out.nodes = 3;
        out.shards = true;
        out.core.replicate = Replicate::durable;
        return out;
    }
    void administer(AdminRequest request) {
        cluster_.node(0).begin(std::move(request));
        cluster_.advance(Milliseconds(100));
    }
    /// Lets one device work at a node for half a second.
    void run(SimDevice& device, std::size_t node = 0) {
        for (int step = 0; step < 50; ++step) {
            now_ += Milliseconds(10);
            device.step(now_, [&](auto socket) { mqtt_[node]->connect(std::move(socket)); });
            for (auto& one : mqtt_) one->poll();
            cluster_.run();
            cluster_.advance(Milliseconds(10));
        }
    }

    SimCluster cluster_{options()};
    std::array<std::optional<SimMqttNode>, 3> mqtt_;
    Milliseconds now_{0};
};

}  // namespace lvt::broker::mqtt
