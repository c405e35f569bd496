"""An alarm blocks the publishers of all nodes, but only one node has it."""

import leveret_broker
from cluster_nodes import OperateCase, await_true
from leveret_broker import needs_own_broker


@needs_own_broker
class LocalAlarms(OperateCase):
    def test_only_the_node_with_the_alarm_fails_the_local_check(self):
        cluster = self.cluster()
        cluster.await_streams()
        full, other, _ = cluster.nodes
        self.ctl(full, "set_disk_free_limit", "900TB")
        await_true(lambda: "disk" in self.ctl(other, "alarms"), other.log)
        self.ctl(other, "check_alarms", code=69)
        self.ctl(other, "check_local_alarms")
        self.ctl(full, "check_local_alarms", code=69)


if __name__ == "__main__":
    leveret_broker.main()
