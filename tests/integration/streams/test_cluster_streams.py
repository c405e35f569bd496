"""Streams in a cluster: clients of followers, failover, restart, backup and mixed versions."""

import json
import os
import subprocess

import pika

import leveret_broker
from cluster_nodes import OperateCase, connect, hang_up
from leveret_broker import Broker, needs_own_broker
from polling import await_true
from stream_clients import TRACKED, Reader, append, declare


@needs_own_broker
class ClusterStreams(OperateCase):
    settings = ("journal.size=4194304",)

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
        rows = self.await_status(node, "role", ["writer", "replica", "replica"])
        return next(one for one in cluster.nodes if rows[0]["node"] == self.name(one))

    def await_status(self, node, column, wanted):
        """Returns the rows of stream_status as soon as the column has these values."""
        rows = []

        def matches():
            rows[:] = self.rows(node, "stream_status", "s")
            return [row[column] for row in rows] == wanted

        await_true(matches, lambda: str(rows))
        return rows

    def test_a_reader_continues_through_a_failover_and_a_restart(self):
        def offsets(first, end):
            return list(range(10**12 + first, 10**12 + end))

        cluster = self.cluster(replicate=None)
        declare(self.connect(cluster.nodes[0]), arguments={"x-stream-initial-offset": 10**12})
        leader = self.writer(cluster)
        one, other = self.others(cluster, leader)
        publisher = self.connect(one)
        append(publisher, offsets(0, 200))
        reader = Reader(self.connect(other), "first", TRACKED, tag="billing", prefetch=10)
        self.assertEqual(offsets(0, 50), reader.numbers(50))

        leader.broker.kill()
        self.assertEqual(offsets(50, 200), reader.numbers(150))
        append(publisher, offsets(200, 300))
        self.assertEqual(offsets(200, 250), reader.numbers(50))
        for node in (one, other):
            await_true(lambda node=node: self.rows(node, "list_consumers", "offset_lag")
                       == [{"offset_lag": 40}], node.log)
        reader.channel.close()

        cluster.start([leader])
        leader.await_ready()
        self.writer(cluster)
        for node in cluster.nodes:
            self.assertEqual(offsets(250, 251), [
                row["tracking_value"] for row in self.rows(node, "list_stream_tracking", "s")])
        cluster.kill()
        cluster.start()
        cluster.await_ready()
        reader = Reader(self.connect(leader), "first", TRACKED, tag="billing")
        self.assertEqual(offsets(250, 300), reader.numbers(50))

        follower = self.others(cluster, self.writer(cluster))[0]
        self.ctl(follower, "backup", str(self.directory / "copy"))
        copy = Broker(self.directory / "copy").start()
        self.addCleanup(copy.kill)
        with pika.BlockingConnection(pika.URLParameters(copy.url)) as connection:
            append(connection, offsets(300, 301))
            self.assertEqual(offsets(0, 301), Reader(connection, "first").numbers(301))

    def test_retention_frees_the_disk_of_every_replica(self):
        cluster = self.cluster(replicate=None)
        channel = declare(self.connect(cluster.nodes[0]))
        follower = self.others(cluster, self.writer(cluster))[0]
        for _ in range(100):
            channel.basic_publish("", "s", os.urandom(200_000))
        self.await_status(follower, "offset", [99] * 3)
        reader = Reader(self.connect(follower), "first", prefetch=2)

        self.ctl(follower, "restart_stream", "s", "--preferred-leader-node", "x@y", code=69)
        self.assertIn(self.name(follower), self.ctl(
            follower, "restart_stream", "s", "--preferred-leader-node", self.name(follower)))
        self.assertEqual(list(range(10)), [reader.next().offset for _ in range(10)])

        def stored_mb():
            done = subprocess.run(["du", "-sm", *(node.data / "store" for node in cluster.nodes)],
                                  capture_output=True, text=True, check=False)
            return [int(line.split()[0]) for line in done.stdout.splitlines()]

        await_true(lambda: min(stored_mb()) > 10, lambda: str(stored_mb()))
        self.ctl(follower, "set_policy", "short", "^s$", '{"max-length-bytes": 0}')
        rows = self.await_status(follower, "segments", [1] * 3)
        first = Reader(self.connect(follower), "first").next().offset
        self.assertEqual([first] * 3, [row["first_offset"] for row in rows])
        await_true(lambda: max(stored_mb()) < 5, lambda: str(stored_mb()))


if __name__ == "__main__":
    leveret_broker.main()
