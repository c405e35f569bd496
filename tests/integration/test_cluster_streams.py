"""Streams in a cluster: clients of followers, failover, restart, backup and mixed versions."""

import json

import pika
from pika.exceptions import AMQPError

import leveret_broker
import released
from cluster_nodes import Cluster, OperateCase, await_true, connect, hang_up
from leveret_broker import LEVERET, Broker, needs_own_broker
from stream_clients import TRACKED, Reader, append, declare


@needs_own_broker
class ClusterStreams(OperateCase):
    def connect(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection

    def rows(self, node, *words):
        return json.loads(self.ctl(node, "-q", *words, "--formatter", "json"))

    def writer(self, cluster):
        """Waits for three replicas, and returns the stream's leader."""
        node = cluster.nodes[0]
        await_true(lambda: [row["Raft State"] for row in self.rows(node, "quorum_status", "s")]
                   .count("follower") == 2, node.log)
        rows = self.rows(node, "stream_status", "s")
        self.assertEqual(["writer", "replica", "replica"], [row["role"] for row in rows])
        return next(one for one in cluster.nodes if rows[0]["node"].startswith(one.name + "@"))

    def test_a_reader_continues_through_a_failover_and_a_restart(self):
        cluster = self.cluster(replicate=None)
        declare(self.connect(cluster.nodes[0]))
        leader = self.writer(cluster)
        one, other = self.others(cluster, leader)
        publisher = self.connect(one)
        append(publisher, range(200))
        reader = Reader(self.connect(other), "first", TRACKED, tag="billing", prefetch=10)
        self.assertEqual(list(range(50)), reader.numbers(50))

        leader.broker.kill()
        self.assertEqual(list(range(50, 200)), reader.numbers(150))
        append(publisher, range(200, 300))
        self.assertEqual(list(range(200, 250)), reader.numbers(50))
        for node in (one, other):
            await_true(lambda node=node: self.rows(node, "list_consumers", "offset_lag")
                       == [{"offset_lag": 40}], node.log)
        reader.channel.close()

        cluster.start([leader])
        leader.await_ready()
        self.writer(cluster)
        for node in cluster.nodes:
            self.assertEqual([250], [row["tracking_value"]
                                     for row in self.rows(node, "list_stream_tracking", "s")])
        cluster.kill()
        cluster.start()
        cluster.await_ready()
        reader = Reader(self.connect(leader), "first", TRACKED, tag="billing")
        self.assertEqual(list(range(250, 300)), reader.numbers(50))

        follower = self.others(cluster, self.writer(cluster))[0]
        self.ctl(follower, "backup", str(self.directory / "copy"))
        copy = Broker(self.directory / "copy").start()
        self.addCleanup(copy.kill)
        with pika.BlockingConnection(pika.URLParameters(copy.url)) as connection:
            append(connection, [300])
            self.assertEqual(list(range(301)), Reader(connection, "first").numbers(301))

    def test_a_member_of_version_0_2_0_prevents_the_declare(self):
        binary = released.Release("e45d485").binary(self.directory)
        if not binary:
            self.skipTest("version 0.2.0 does not run here")
        cluster = Cluster(self.directory, 3, hint=3, replicate=None)
        self.addCleanup(cluster.close)
        new, _, old = cluster.nodes
        old.binary = binary
        cluster.start()
        cluster.await_ready()
        with self.assertRaisesRegex(AMQPError, "0.3.0"):
            declare(self.connect(new))
        self.assertIn("0.3.0", self.ctl(new, "add_super_stream", "inv", code=70))

        self.assertEqual(0, old.stop())
        old.binary = LEVERET
        cluster.start([old])
        old.await_ready()
        await_true(lambda: any("its features are enabled" in node.log() for node in cluster.nodes),
                   new.log)
        # This change follows the new level, so the node has applied both when it replies.
        connection = self.connect(old)
        connection.channel().exchange_declare("x", durable=True)
        declare(connection)
        append(connection, [0])
        self.assertEqual([0], Reader(self.connect(new), "first").numbers(1))


if __name__ == "__main__":
    leveret_broker.main()
