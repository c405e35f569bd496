"""A queue's leader whose disk hangs or is full, whose machine sleeps, or whose clock is wrong."""

import json
import math
import signal
import time

import pika

import leveret_broker
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from host_faults import HostFaults
from leveret_broker import needs_own_broker
from polling import await_true
from released import clock_at

PERSISTENT = pika.BasicProperties(delivery_mode=2)
HOUR_S = 3600


@needs_own_broker
class LeaderFaults(OperateCase):
    """The first node leads the queue "q"."""

    def start(self, environments, arguments=None):
        self.group = Cluster(self.directory, 3, 3, replicate="durable")
        self.addCleanup(self.group.close)
        self.nodes = self.group.nodes
        for node, environment in zip(self.nodes, environments):
            node.environment = environment
        self.group.start()
        self.group.await_ready()
        self.channel(self.nodes[0]).queue_declare("q", durable=True, arguments=arguments)
        self.ctl(self.nodes[0], "await_online_quorum_plus_one")
        # On a slow machine, an election may have moved the queue already.
        self.make_leader(self.nodes[0])

    def start_with_faults(self):
        self.faults = HostFaults(self.directory)
        self.start([self.faults.environment])

    def logs(self):
        return "".join(f"\n== {node.name}\n{node.log()}" for node in self.nodes)

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def await_leader(self, *nodes):
        def leads():
            rows = self.ctl(nodes[0], "-q", "quorum_status", "q", "--formatter", "json")
            return any(row["Raft State"] == "leader" and row["Node Name"] in map(self.name, nodes)
                       for row in map(dict, json.loads(rows)))
        await_true(leads, self.logs)

    def make_leader(self, node):
        """A node with a disk alarm hands its queues to the one node without."""
        for other in self.others(self.group, node):
            self.ctl(other, "set_disk_free_limit", "1000000GB")
        self.await_leader(node)
        for other in self.others(self.group, node):
            self.ctl(other, "set_disk_free_limit", "1MB")

    def test_a_leader_with_a_hung_or_full_disk_hands_over(self):
        self.start_with_faults()
        first, *others = self.nodes
        self.faults.set(hangs=True)
        # Only a new leader can confirm this. On a slow machine an election may precede the
        # handover, so the test does not expect the handover's log line.
        self.channel(others[0]).basic_publish("", "q", b"confirmed", PERSISTENT)
        self.await_leader(*others)
        first.await_log("the disk has not completed a write")
        self.assertIn("does not complete writes", self.ctl(first, "node_health_check", code=69))
        self.faults.set(hangs=False)
        first.await_log("the disk completes writes again")

        self.make_leader(first)
        self.assertEqual(b"confirmed", self.channel(first).basic_get("q")[2])

    def test_a_leader_that_wakes_from_suspension_delivers_nothing_again(self):
        self.start_with_faults()
        first, second, _ = self.nodes
        other = self.channel(second)
        for number in range(5):
            other.basic_publish("", "q", b"%d" % number, PERSISTENT)
        old = self.channel(first)
        old.basic_qos(prefetch_count=1)
        deliveries = old.consume("q")
        held = next(deliveries)[0]
        leveret_broker.suspend(first.broker.process)
        began = time.monotonic()
        # The leader reads this acknowledgement first when it wakes, and has credit again.
        old.basic_ack(held.delivery_tag)
        await_true(lambda: other.basic_get("q", auto_ack=True)[2] == b"4", self.logs)
        self.faults.set(suspended_s=math.ceil(time.monotonic() - began))
        first.broker.process.send_signal(signal.SIGCONT)
        other.basic_publish("", "q", b"new", PERSISTENT)
        self.assertEqual(b"new", next(deliveries)[2])

    def test_new_leaders_with_wrong_clocks_neither_drop_nor_stall_messages(self):
        self.start([], {"x-message-ttl": HOUR_S * 500})
        first, ahead, behind = self.nodes
        for node, skew_s in ((ahead, HOUR_S), (behind, -HOUR_S)):
            self.channel(first).basic_publish("", "q", b"stays", PERSISTENT)
            node.stop()
            node.environment = clock_at(int(time.time()) + skew_s, self.directory)
            self.group.start([node])
            node.await_ready()
            node.await_log("to that of the other members")
        self.channel(first).queue_declare("short", durable=True)
        for node in (ahead, behind):
            self.channel(first).basic_publish(
                "", "short", b"expires", pika.BasicProperties(delivery_mode=2, expiration="3000"))
            self.make_leader(node)
            channel = self.channel(node)
            await_true(lambda channel=channel: channel.queue_declare(
                "short", passive=True).method.message_count == 0, self.logs)
            self.assertEqual(2, channel.queue_declare("q", passive=True).method.message_count)


if __name__ == "__main__":
    leveret_broker.main()
