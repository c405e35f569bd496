"""What released versions stored opens whole, and their nodes stay out of this version's cluster."""

import subprocess
import tempfile
import unittest
from pathlib import Path

import released
import released_contents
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
        findings = self.doctor(cluster, first)
        self.assertRegex(findings, "warning .*stop all nodes before you start")
        self.assertRegex(findings, "warning .*a consumer timeout will close the channel")

        self.assertEqual(0, first.stop())
        first.binary = first.ctl_binary = LEVERET
        cluster.start([first])
        first.await_log("it runs another version of Leveret")
        others[0].await_log("it speaks version 2 of the protocol between nodes")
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
        findings = self.doctor(cluster, first)
        self.assertRegex(findings, "ok .*stop all nodes before you start")
        self.assertNotIn("consumer timeout", findings)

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
