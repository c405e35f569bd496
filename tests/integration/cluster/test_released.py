"""What released versions stored opens whole, and their nodes stay out of this version's cluster."""

import itertools
import subprocess
import tempfile
import unittest
from pathlib import Path

import released
import released_contents
import released_waiting
from cluster_nodes import Cluster, connect
from leveret_broker import LEVERET, Broker, needs_own_broker


class ReleasedCase(unittest.TestCase):
    def setUp(self):
        self.releases = released.all_releases()
        self.assertEqual({path.parent.name for path in released.FOLDER.glob("*/expected.json")},
                         set(released.NAMES))

    def scratch(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-released-")
        self.addCleanup(scratch.cleanup)
        return Path(scratch.name)


@needs_own_broker
class ReleasedDataTest(ReleasedCase):
    def check(self, kind, releases):
        for release in releases:
            with self.subTest(release.name):
                expected = release.cluster_expected if kind == "backup" else release.expected
                scratch = self.scratch()
                data_dir = scratch / "data"
                written_s = release.unpack(kind, data_dir)
                broker = Broker(data_dir, released.LISTENERS,
                                released.clock_at(written_s, scratch))
                self.addCleanup(broker.kill)
                # The second start reads what this version has written.
                for _ in range(2):
                    broker.start()
                    self.assertEqual([], released.changes(expected, broker))
                    self.assertEqual(0, broker.stop(), broker.log_text())

    def test_after_a_clean_stop(self):
        self.check("clean", self.releases)

    def test_after_a_kill(self):
        self.check("killed", self.releases)

    def test_a_backup_of_a_member_opens_alone(self):
        releases = [release for release in self.releases if release.has_backup]
        self.assertTrue(releases)
        self.check("backup", releases)


@needs_own_broker
class ReleasedClusterTest(ReleasedCase):
    def test_replicated_queues_open_whole_and_survive_their_leader(self):
        releases = [release for release in self.releases if release.replicates]
        self.assertTrue(releases)
        for release in releases:
            with self.subTest(release.name):
                self.check(release)

    def check(self, release):
        scratch = self.scratch()
        cluster = released.three_nodes(scratch)
        self.addCleanup(cluster.close)
        written_s = release.unpack("cluster", scratch)
        for node in cluster.nodes:
            node.environment = released.clock_at(written_s, scratch)
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()
        first = cluster.nodes[0]
        released.await_replicas(first, 3)
        self.assertEqual([], released.changes(release.cluster_expected, first.broker))

        name = released_contents.ask(first.broker, "GET", "queues/%2F/backlog")["leader"]
        leader, = (node for node in cluster.nodes if name.startswith(f"{node.name}@"))
        leader.broker.kill()
        survivor = next(node for node in cluster.nodes if node is not leader)
        released.await_replicas(survivor, 2)
        self.assertEqual([], released.changes(release.cluster_expected, survivor.broker))


@needs_own_broker
class ReleasedWaitsTest(ReleasedCase):
    """Retries, dead letters, SQS delays and MQTT sessions keep their times and counts."""

    def setUp(self):
        super().setUp()
        self.releases = [one for one in self.releases if "waiting" in one.expected]
        self.assertTrue(self.releases)

    def test_on_a_single_node(self):
        for release in self.releases:
            for kind in ("clean", "killed", "backup"):
                with self.subTest(release.name, kind=kind):
                    self.check_node(release, kind)

    def test_in_a_cluster(self):
        for release in self.releases:
            with self.subTest(release.name):
                self.check_cluster(release)

    def check_node(self, release, kind):
        scratch = self.scratch()
        release.unpack(kind, scratch / "data")
        broker = Broker(scratch / "data", released.LISTENERS)
        self.addCleanup(broker.kill)

        def start_at(moment_s):
            if broker.is_running():
                self.assertEqual(0, broker.stop(), broker.log_text())
            broker.env = released.clock_at(moment_s, scratch)
            return broker.start()

        expected = release.cluster_expected if kind == "backup" else release.expected
        released_waiting.play_out(self, expected["waiting since"], start_at)

    def check_cluster(self, release):
        scratch = self.scratch()
        cluster = released.three_nodes(scratch)
        self.addCleanup(cluster.close)
        release.unpack("cluster", scratch)
        entries = itertools.cycle(cluster.nodes)

        def start_at(moment_s):
            cluster.stop()
            for node in cluster.nodes:
                node.environment = released.clock_at(moment_s, scratch)
            cluster.start()
            cluster.await_ready()
            entry = next(entries)
            released.await_replicas(entry, 3)
            return entry.broker

        released_waiting.play_out(self, release.cluster_expected["waiting since"], start_at)


@needs_own_broker
class EarlierVersionTest(ReleasedCase):
    def test_the_versions_refuse_each_other_until_all_nodes_are_upgraded(self):
        scratch = self.scratch()
        binary = released.previous_release().binary(scratch)
        if not binary:
            self.skipTest("the previous version does not run here")
        cluster = Cluster(scratch, 3, hint=3, replicate=None)
        self.addCleanup(cluster.close)
        first, *others = cluster.nodes
        for node in cluster.nodes:
            node.binary = node.ctl_binary = binary
            node.settings = list(released.HTTP)
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()
        self.publish(first, b"before")
        released.await_replicas(first, 3)
        self.assertRegex(self.doctor(cluster, first), "warning .*stop all nodes before you start")

        self.assertEqual(0, first.stop())
        first.binary = first.ctl_binary = LEVERET
        cluster.start([first])
        for node in (first, others[0]):
            node.await_log("it runs another version of Leveret")
        released.await_replicas(others[0], 2)
        self.publish(others[0], b"meanwhile")
        self.assertIsNone(first.broker.port)

        for node in others:
            self.assertEqual(0, node.stop())
            node.binary = node.ctl_binary = LEVERET
        cluster.start(others)
        cluster.await_ready()
        released.await_replicas(first, 3)
        with connect(first) as connection:
            channel = connection.channel()
            self.assertEqual([b"before", b"meanwhile"],
                             [channel.basic_get("q")[2] for _ in range(2)])
        self.assertRegex(self.doctor(cluster, first), "ok .*stop all nodes before you start")

        self.assertEqual(0, first.stop())
        first.binary = binary
        cluster.start([first])
        self.assertNotEqual(0, first.broker.process.wait(120))
        self.assertIn("metadata command", first.log())

    def publish(self, node, body):
        with connect(node) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("q", durable=True)
            channel.basic_publish("", "q", body, released_contents.PERSISTENT)

    def doctor(self, cluster, node):
        settings = [word for one in cluster.settings(node) for word in ("--set", one)]
        return subprocess.run([LEVERET, "doctor", "--data-dir", node.data, *settings],
                              stdout=subprocess.PIPE, text=True).stdout


if __name__ == "__main__":
    unittest.main()
