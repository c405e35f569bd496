"""Repairs that meet a second fault, a small disk, or a cluster of five."""

import json
import re
import shutil
import unittest

import file_faults
import small_volume
from leveret_broker import needs_own_broker
from polling import await_true
from test_damaged_member import ReplicaCase, bodies, set_aside


@needs_own_broker
class SecondFaultTest(ReplicaCase):
    def test_a_node_that_is_damaged_again_during_its_repair_costs_one_vote(self):
        first, _, node = self.nodes
        self.publish(first, bodies(0, 10))
        node.stop()
        file_faults.force_repair(node.data)
        self.restart(node)
        node.broker.kill()
        file_faults.force_repair(node.data)
        self.ctl(first, "add_vhost", "meanwhile")
        self.publish(first, bodies(10, 20))
        voters = [one["name"] for one in first.status()["leveret"]["members"] if one["voter"]]
        self.assertLessEqual(voters.count(self.name(node)), 1)
        self.restart(node)
        self.assertEqual(2, node.log().count("moves its data"))
        await_true(lambda: not set_aside(node), self.logs)
        self.group.await_members(3)
        self.assertEqual(bodies(0, 20), self.replica_of(node))

    def test_the_empty_shard_of_a_node_that_is_gone_is_removed(self):
        first, second, node = self.nodes
        self.publish(first, bodies(0, 10))
        node.broker.kill()
        node.wipe()
        self.group.await_members(3, [first, second], running=2)
        self.ctl(first, "forget_cluster_node", self.name(node))
        self.restart(node)
        await_true(lambda: "is removed, because it is empty" in self.logs(), self.logs)
        self.ctl(first, "await_online_quorum_plus_one")
        self.group.stop()
        self.group.start()
        self.group.await_ready()
        balanced = {"x-queue-type": "quorum", "x-queue-leader-locator": "balanced"}
        for name in "abcd":
            self.channel(node).queue_declare(name, durable=True, arguments=balanced)
            self.publish(node, bodies(0, 1), name)
        self.assertEqual(bodies(0, 10), self.take_all(node))
        self.assertEqual(1, len(set(re.findall(r"shard (\w+) is removed", self.logs()))))


@needs_own_broker
class OldSnapshotTest(ReplicaCase):
    def test_a_copy_from_before_a_queue_was_replicated_overwrites_nothing(self):
        node, other, _ = self.nodes
        self.channel(node).queue_declare("classic", durable=True)
        self.publish(node, bodies(0, 10), "classic")
        copy = self.directory / "copy"
        self.snapshot(node, copy)
        self.ctl(node, "set_global_parameter", "cluster_replicate", '"durable"')
        await_true(lambda: len(self.followers_of("classic")) == 2, self.logs, pause_s=0.2)
        self.ctl(node, "await_online_quorum_plus_one")
        self.publish(node, bodies(10, 20), "classic")
        node.broker.kill()
        node.wipe()
        copy.rename(node.data)
        self.restart(node)
        self.ctl(other, "await_online_quorum_plus_one")
        self.assertEqual(bodies(0, 20), self.take_all(other, "classic"))
        self.assertNotIn("contradicts", "".join(one.log() for one in self.nodes[1:]))

    def followers_of(self, queue):
        rows = self.ctl(self.nodes[0], "-q", "list_queues", "name", "online", "--formatter", "json")
        online, = [row["online"] for row in json.loads(rows) if row["name"] == queue]
        return (online or [])[1:]


@needs_own_broker
class SmallDiskTest(ReplicaCase):
    settings = ("total_memory_available_override_value=512MiB",)

    def setUp(self):
        if reason := small_volume.lacks():
            self.skipTest(reason)
        super().setUp()

    def test_old_replicas_go_first_if_the_new_ones_do_not_fit_beside_them(self):
        first, _, node = self.nodes
        backlog = [b"%06d" % number + bytes(500_000) for number in range(40)]
        self.publish(first, backlog)
        self.back_up(node)  # Afterwards the node's journal has all messages.
        node.stop()
        volume = small_volume.SmallVolume(self.directory / "volume", "1g")
        self.addCleanup(volume.close)
        node.directory = volume.directory / node.name
        shutil.copytree(
            self.directory / node.name, node.directory, ignore=shutil.ignore_patterns("*.sock"))
        volume.fill(keep=120 << 20)
        file_faults.force_repair(node.data)
        self.restart(node)
        node.await_log("the new replicas need the space of the old ones")
        self.publish(first, bodies(0, 5))
        node.await_log("the replicas are complete again")
        self.assertEqual([], set_aside(node))
        self.assertEqual(backlog + bodies(0, 5), self.replica_of(node))


@needs_own_broker
class TwoOfFiveTest(ReplicaCase):
    def cluster(self, **options):
        return super().cluster(5, **options)

    def test_old_members_stay_while_a_queue_has_no_majority_without_them(self):
        self.publish(self.nodes[0], bodies(0, 10))
        replicas = self.ctl(self.nodes[0], "quorum_status", "q")
        first, second = [node for node in self.nodes[1:] if self.name(node) in replicas]
        first.broker.kill()
        second.stop()
        file_faults.force_repair(second.data)
        self.restart(second)
        second.await_log("the repair cannot finish: queue 'q' in vhost '/' has no majority")
        self.assertIn("cannot finish", self.ctl(second, "node_health_check", code=69))
        members = self.nodes[0].status()["leveret"]["members"]
        self.assertEqual([False] + [True] * 5, sorted(one["voter"] for one in members))
        self.restart(first)
        second.await_log("the replicas are complete again")
        self.group.await_members(5)
        self.assertEqual(bodies(0, 10), self.replica_of(second))

    def test_a_queue_continues_from_later_snapshots_than_the_definitions(self):
        self.publish(self.nodes[0], bodies(0, 10))
        replicas = self.ctl(self.nodes[0], "quorum_status", "q")
        late = [node for node in self.nodes if self.name(node) in replicas][:2]
        early = self.others(self.group, *late)
        for node in early + late:
            if node is late[0]:
                for number in range(20):
                    self.ctl(node, "add_vhost", f"forgotten{number}")
                self.channel(node).queue_declare(
                    "forgotten", durable=True, arguments={"x-queue-type": "quorum"})
                self.publish(node, bodies(200, 205), "forgotten")
                self.publish(node, bodies(100, 110))
            self.back_up(node)  # Afterwards the node has applied all entries.
            self.snapshot(node, node.directory / "snapshot")
        self.group.kill()
        for node in self.nodes:
            node.wipe()
            (node.directory / "snapshot").rename(node.data)
        self.group.start(early)
        for node in early:
            node.await_ready()
        self.group.start(late)
        for node in late:
            node.await_log("the replicas are complete again")
        self.group.await_members(5)
        node = late[0].await_ready()
        self.channel(node).queue_declare("new", durable=True, arguments={"x-queue-type": "quorum"})
        self.assertEqual([], self.take_all(node, "new"))
        self.publish(node, bodies(10, 20))
        taken = self.take_all(node)
        self.assertEqual(bodies(0, 20), [body for body in taken if body not in bodies(100, 110)])
        self.assertNotIn("forgotten", self.ctl(node, "list_vhosts"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
