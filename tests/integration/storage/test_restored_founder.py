"""A node that is restored to a time when it was the only member confirms messages alone."""

import leveret_broker
from cluster_nodes import Cluster, OperateCase, suspended
from file_faults import ctl, publish, snapshot
from kit_case import request
from leveret_broker import needs_own_broker
from management_api import basic
from polling import await_true


@needs_own_broker
class RestoredFounder(OperateCase):
    def setUp(self):
        """Leaves all nodes stopped, and the founder with a message that the others lack."""
        super().setUp()
        self.group = Cluster(self.directory, 3, replicate="durable")
        self.addCleanup(self.group.close)
        self.founder, *self.joiners = self.group.nodes
        self.joiners[0].settings = ["management.tcp.ip=127.0.0.1", "management.tcp.port=0"]
        self.publish_alone(0)
        snapshot(self.founder.data, self.directory / "snapshot")
        self.start(self.founder)
        self.start(*self.joiners)
        self.queue_leader(self.group, "q")
        self.ctl(self.founder, "await_online_quorum_plus_one")
        publish(self.founder.broker, [1])
        self.group.kill()
        snapshot(self.directory / "snapshot", self.founder.data)
        self.publish_alone(2)

    def start(self, *nodes):
        self.group.start(nodes)
        for node in nodes:
            node.await_ready()

    def start_alone(self):
        self.founder.start([setting for setting in self.group.settings(self.founder)
                            if setting not in self.group.discovery]).await_ready()

    def restart_joiners(self):
        for node in self.joiners:
            node.broker.kill()
        self.start(*self.joiners)

    def publish_alone(self, number):
        self.start_alone()
        publish(self.founder.broker, [number])
        self.founder.stop()

    def compact_definitions(self, node):
        for number in range(90):
            status, reply = request(
                f"http://127.0.0.1:{node.broker.http_port}", "PUT", "/api/global-parameters/filler",
                {"value": f"{number:200000}"}, {"Authorization": basic("guest", "guest")})
            self.assertLess(status, 300, reply)

    def test_a_snapshot_of_a_later_term_starts_a_repair_that_keeps_its_messages(self):
        self.start_alone()
        with suspended(self.founder):
            self.start(*self.joiners)
            # Each start raises the term, so that the others overtake the founder.
            self.restart_joiners()
            self.compact_definitions(self.joiners[0])
            self.restart_joiners()
        self.founder.await_log("has the queues of shard")
        self.assertIn("moves its data", self.founder.log())
        await_true(lambda: "set-aside" in ctl(self.founder.data, "node_health_check").stderr,
                   self.founder.log, 0.2)
        self.assertTrue(list(self.founder.data.glob("set-aside-*")))


if __name__ == "__main__":
    leveret_broker.main()
