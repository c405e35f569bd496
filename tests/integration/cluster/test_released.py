"""What released versions stored opens whole, and their nodes are upgraded
one by one while clients use the cluster."""

import tempfile
import time
import unittest
from pathlib import Path

import node_network
import released
import released_contents
from cluster_chaos import NODES, Round
from cluster_nodes import Cluster, await_true, connect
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
    def test_it_cannot_return_once_all_members_are_upgraded(self):
        scratch = self.scratch()
        binary = released.previous_release().binary(scratch)
        if not binary:
            self.skipTest("the previous version does not run here")
        cluster = Cluster(scratch, 4, hint=3, replicate=None)
        self.addCleanup(cluster.close)
        *members, newcomer = cluster.nodes
        cluster.discovery.pop()
        cluster.start(members)
        await_true(lambda: any("its features are enabled" in node.log() for node in members),
                   members[0].log)
        for node in members:
            node.await_ready()
        # This change follows the new level, and is answered when all members have applied it.
        with connect(members[0]) as connection:
            connection.channel().queue_declare("q", durable=True)

        newcomer.binary = binary
        cluster.start([newcomer])
        newcomer.await_log("upgrade this node first")
        self.assertEqual(3, len(members[0].status()["disk_nodes"]))

        self.assertEqual(0, members[0].stop())
        members[0].binary = binary
        cluster.start([members[0]])
        self.assertNotEqual(0, members[0].broker.process.wait(120))
        self.assertIn("metadata command", members[0].log())

        newcomer.stop()
        newcomer.binary = members[0].binary = LEVERET
        cluster.start([newcomer, members[0]])
        cluster.await_members(4)


class Upgrade(Round):
    """Nodes of an older binary are stopped, and started with this one."""

    def play_upgrade(self, binary, count):
        older = self.nodes[:count]
        for node in older:
            node.binary = binary
        self.begin()
        for node in older:
            # Clients meet each mixture of versions. Nothing is measured.
            time.sleep(2)
            self.upgrade(node)
            self.await_whole()
        time.sleep(2)
        self.heal()
        self.verify()

    def upgrade(self, node):
        self.ledger.note(f"node {node.number} is upgraded")
        node.process.terminate()
        code = node.process.wait()
        if code != 0:
            raise AssertionError(f"node {node.number} ended with {code}")
        self.ledger.excuse_rejected()
        node.binary = None
        self.launch(node)


@needs_own_broker
class RollingUpgradeTest(ReleasedCase):
    network = None

    def check(self, count):
        """A cluster of three, `count` of them of the previous version."""
        # One for the process: it cannot be left.
        cls = RollingUpgradeTest
        cls.network = cls.network or node_network.make(NODES)
        scratch = self.scratch()
        binary = released.previous_release().binary(scratch)
        if not binary:
            self.skipTest("the previous version does not run here")
        one = Upgrade(cls.network, 1, scratch, "durable")
        try:
            one.play_upgrade(binary, count)
        except AssertionError as failure:
            history = "\n".join(one.ledger.history[-200:])
            raise AssertionError(f"{failure}\n{one.ledger.missing()}\n{history}") from failure
        finally:
            one.close()
        self.assertGreater(one.ledger.counts["confirmed"], 0)

    def test_node_by_node(self):
        self.check(NODES)

    def test_blank_nodes_of_both_versions_form_a_cluster(self):
        self.check(1)


if __name__ == "__main__":
    unittest.main()
