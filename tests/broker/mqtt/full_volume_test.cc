// Tests what MQTT sessions write while a volume of the cluster is full.
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "tests/broker/mqtt/cluster_fixture.h"

#include <gtest/gtest.h>

namespace lvt::broker::mqtt {
namespace {

/// The parameter is the node that has the alarm.
class MqttFullVolumeTest : public MqttClusterTest {
protected:
    void set_alarm(SimDevice& device, AlarmState alarm) {
        SimBroker& node = cluster_.node(GetParam());
        node.core().on_alarm(alarm, node.clock().now());
        // The nodes learn of the alarm with their next tick.
        run(device, 1);
        run(device, 1);
    }
    /// Returns how many writes the session table takes as the device reconnects during the alarm.
    std::uint64_t writes_of_reconnection(SimDevice& device, AlarmState alarm) {
        set_alarm(device, alarm);
        const std::uint64_t before = table_writes();
        device.drop();
        run(device, 1);
        EXPECT_TRUE(device.is_connected());
        return table_writes() - before;
    }
    std::uint64_t table_writes() {
        const VirtualHost& vhost = *cluster_.node(0).core().topology().find_vhost("/");
        return vhost.find_queue(kSessionTable)->here->order.next_seq();
    }
};

INSTANTIATE_TEST_SUITE_P(Nodes, MqttFullVolumeTest, testing::Values(1, 2));

TEST_P(MqttFullVolumeTest, AReconnectionWritesItsEpochUnlessAVolumeIsFull) {
    SimSender sender("topic", 1, false);
    run(sender);
    AlarmState alarm{.disk = true, .disk_is_critical = true};
    EXPECT_EQ(writes_of_reconnection(sender, alarm), 1u);
    alarm.disk_is_full = true;
    EXPECT_EQ(writes_of_reconnection(sender, alarm), 0u);

    const std::uint64_t before = table_writes();
    set_alarm(sender, {});
    sender.limit = 3;
    run(sender, 1);
    EXPECT_EQ(sender.completed, 3);
    EXPECT_EQ(table_writes(), before + 1) << "the connection makes up for its write once";
    EXPECT_EQ(writes_of_reconnection(sender, {}), 1u);
}

}  // namespace
}  // namespace lvt::broker::mqtt
