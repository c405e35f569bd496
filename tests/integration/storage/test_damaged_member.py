"""Members whose data is damaged, rolled back or cloned, and backups of replicated queues."""

import base64
import contextlib
import json
import re
import shutil
import signal
import types
import unittest
import urllib.request

import pika

import disk_damage
import file_faults
from cluster_nodes import Node, OperateCase, PortHolder, connect, hang_up
from leveret_broker import Broker, needs_own_broker, suspend
from polling import await_true
from stream_clients import TRACKED, Reader, append, declare

PERSISTENT = pika.BasicProperties(delivery_mode=2)
# This message keeps those before and after it in different blocks of the journal.
SPACER = bytes(disk_damage.BLOCK_BYTES)


def bodies(first, last):
    return [b"message-%06d" % number for number in range(first, last)]


def set_aside(node):
    return list(node.data.glob("set-aside-*"))


def damage_journal(node, body):
    """Damages the journal of a stopped node where it has `body`."""
    for path in (node.data / "journal").glob("segment-*"):
        with open(path, "rb") as segment:
            at = segment.read(8 << 20).find(body)
        if at >= 0:
            return disk_damage.damage(path, at)
    raise AssertionError(f"the journal of {node.name} does not have {body}")


class ReplicaCase(OperateCase):
    """Three nodes. The first one leads the replicated queue "q"."""

    def setUp(self):
        super().setUp()
        self.copies = 0
        self.group = self.cluster(replicate="quorum")
        self.nodes = self.group.nodes
        self.channel(self.nodes[0]).queue_declare(
            "q", durable=True, arguments={"x-queue-type": "quorum"})
        await_true(lambda: self.states() == ["follower", "follower", "leader"], self.logs)
        self.ctl(self.nodes[0], "await_online_quorum_plus_one")

    def logs(self):
        return "".join(f"\n== {node.name}\n{node.log()}" for node in self.nodes)

    def states(self):
        rows = self.ctl(self.nodes[0], "-q", "quorum_status", "q", "--formatter", "json")
        return sorted(str(dict(row)["Raft State"]) for row in json.loads(rows))

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def publish(self, node, messages, queue="q"):
        channel = self.channel(node)
        for body in messages:
            channel.basic_publish("", queue, body, PERSISTENT)
        channel.connection.close()

    def take_all(self, node, queue="q"):
        channel = self.channel(node)
        taken = []
        while (body := channel.basic_get(queue, auto_ack=True)[2]) is not None:
            taken.append(body)
        return taken

    def back_up(self, node, *options):
        """Returns the directory and the command's report."""
        self.copies += 1
        target = self.directory / f"backup-{self.copies}"
        text = self.ctl(node, "backup", str(target), "--formatter", "json", *options)
        return target, json.loads(text)

    def open_alone(self, data):
        broker = Broker(data)
        self.addCleanup(broker.kill)
        return types.SimpleNamespace(data=data, broker=broker.start())

    def replica_of(self, node):
        """Returns the messages that the node's own replica has."""
        return self.take_all(self.open_alone(self.back_up(node)[0]))

    def restart(self, node):
        self.group.start([node])
        node.await_ready()

    def snapshot(self, node, target):
        suspend(node.broker.process)
        shutil.copytree(node.data, target, ignore=shutil.ignore_patterns("ballast", "*.sock"))
        node.broker.process.send_signal(signal.SIGCONT)

    def restore(self, source, target, *options):
        """Follows docs/backup-and-restore.md."""
        old = self.open_alone(source)
        definitions = str(self.directory / "definitions.json")
        self.ctl(old, "export_definitions", definitions)
        self.ctl(target, "import_definitions", definitions)
        self.ctl(target, "drain", "--from", old.broker.url, *options)


@needs_own_broker
class BackupOfReplicasTest(ReplicaCase):
    def test_every_member_has_all_that_was_confirmed(self):
        for turn, node in enumerate(self.nodes):
            self.publish(self.nodes[0], bodies(turn * 20, turn * 20 + 20))
            self.assertEqual(bodies(0, turn * 20 + 20), self.replica_of(node))

    def test_a_member_without_a_majority_says_so(self):
        # Every confirm needs the survivor, which does not learn that the last is committed.
        self.nodes[2].broker.kill()
        self.publish(self.nodes[0], bodies(0, 20))
        self.group.kill()
        self.group.start(self.nodes[:1])
        await_true(self.nodes[0].status, self.logs)
        target = self.directory / "refused"
        self.assertIn("majority", self.ctl(self.nodes[0], "backup", str(target), code=69))
        self.assertFalse(target.exists())
        backup, report = self.back_up(self.nodes[0], "--allow-incomplete")
        self.assertEqual(bodies(0, 20), self.take_all(self.open_alone(backup)))
        self.assertEqual([{"vhost": "/", "name": "q"}], report["incomplete_queues"])
        self.assertFalse(report["definitions_complete"])

    def test_a_whole_cluster_is_restored_without_duplicates(self):
        self.channel(self.nodes[1]).queue_declare("local", durable=True)
        self.publish(self.nodes[0], bodies(0, 20))
        self.publish(self.nodes[1], bodies(20, 25), "local")
        first, report = self.back_up(self.nodes[0])
        self.assertEqual([{"vhost": "/", "name": "local"}], report["missing_queues"])
        second, report = self.back_up(self.nodes[1])
        self.assertEqual([], report["missing_queues"])
        self.group.kill()
        for node in self.nodes:
            node.wipe()
        self.group.start()
        self.group.await_ready()
        self.restore(first, self.nodes[0])
        self.restore(second, self.nodes[0], "--queue", "^local$")
        self.assertEqual(bodies(0, 20), self.take_all(self.nodes[0]))
        self.assertEqual(bodies(20, 25), self.take_all(self.nodes[0], "local"))


@needs_own_broker
class DamagedMemberTest(ReplicaCase):
    def damage(self, *nodes):
        self.publish(self.nodes[0], bodies(0, 50))
        for node in nodes:
            self.back_up(node)  # Afterwards the node's journal has all messages.
        for node in nodes:
            node.stop()
            damage_journal(node, bodies(10, 11)[0])

    def test_a_damaged_member_is_replaced_without_an_operator(self):
        node = self.nodes[2]
        self.damage(node)
        self.restart(node)
        node.await_log("the replicas are complete again")
        self.assertEqual([], set_aside(node))
        self.assertNotIn("has forgotten the stream", node.log())
        self.group.await_members(3)
        self.assertEqual(bodies(0, 50), self.replica_of(node))

    def test_a_permitted_hole_does_not_reach_a_replica(self):
        node = self.nodes[2]
        self.damage(node)
        (node.data / "journal" / "without-1-100000").touch()
        self.restart(node)
        node.await_log("the replicas are complete again")
        self.assertEqual(bodies(0, 50), self.replica_of(node))

    def test_two_damaged_members_keep_their_data_and_found_nothing(self):
        self.damage(*self.nodes[1:])
        self.nodes[0].stop()
        self.group.start(self.nodes[1:])
        for node in self.nodes[1:]:
            node.await_log("waits for a member of cluster")
            node.await_log("answers: blank")
        self.group.start(self.nodes[:1])
        for node in self.nodes[1:]:
            node.await_log("has no majority")
            self.assertIn("set aside", self.ctl(node, "node_health_check", code=69))
            self.assertEqual(1, len(set_aside(node)))
            self.assertIsNone(node.broker.port)

    def test_queues_that_are_not_replicated_stay_with_the_node(self):
        node = self.nodes[2]
        channel = self.channel(node)
        channel.queue_declare("local", durable=True)
        channel.queue_bind("local", "amq.fanout")
        self.publish(node, bodies(100, 105), "local")
        channel.queue_declare("spacer", durable=True)
        self.publish(node, [SPACER], "spacer")
        self.damage(node)
        self.restart(node)
        node.await_log("queue 'local' in vhost '/' is restored")
        self.group.await_members(3)
        self.channel(self.nodes[0]).basic_publish("amq.fanout", "", bodies(105, 106)[0], PERSISTENT)
        # Nothing tells which queues the unreadable commit concerned.
        self.assertIn("may have lost messages", self.ctl(node, "node_health_check", code=69))
        self.ctl(node, "discard_damaged_messages")
        node.await_log("the replicas are complete again")
        node.broker.kill()
        self.restart(node)
        self.assertEqual(bodies(100, 106), self.take_all(node, "local"))
        self.assertEqual(bodies(0, 50), self.take_all(node))


@needs_own_broker
class UnreplicatedStreamTest(ReplicaCase):
    def setUp(self):
        OperateCase.setUp(self)
        self.group = self.cluster(replicate="none")
        self.nodes = self.group.nodes

    def test_a_replaced_member_keeps_the_times_and_remembered_offsets_of_its_stream(self):
        node = self.nodes[2]
        connection = self.channel(node).connection
        declare(connection).queue_declare("local", durable=True)
        append(connection, range(20))
        reader = Reader(connection, "first", TRACKED, tag="billing")
        self.assertEqual(list(range(5)), reader.numbers(5))
        connection.close()
        self.publish(node, [SPACER, *bodies(0, 3), SPACER], "local")
        node.stop()
        damage_journal(node, bodies(1, 2)[0])
        self.restart(node)
        node.await_log("queue 's' in vhost '/' is restored")
        connection = self.channel(node).connection
        reader = Reader(connection, "first", TRACKED, tag="billing")
        self.assertEqual(list(range(5, 20)), reader.numbers(15))
        self.assertEqual(list(range(20)), Reader(connection, "1h").numbers(20))


@needs_own_broker
class DelayedMessagesTest(ReplicaCase):
    def setUp(self):
        OperateCase.setUp(self)
        self.group = self.cluster(replicate="none")
        self.nodes = self.group.nodes

    def delayed(self, node):
        rows = self.ctl(node, "-q", "list_exchanges", "messages_delayed", "--formatter", "json")
        return sum(row["messages_delayed"] or 0 for row in json.loads(rows))

    def publish_delayed(self, node):
        channel = self.channel(node)
        channel.exchange_delete("later")
        channel.exchange_declare("later", "x-delayed-message", durable=True,
                                 arguments={"x-delayed-type": "fanout"})
        channel.basic_publish("later", "", b"m", pika.BasicProperties(headers={"x-delay": 10**7}))

    def test_delayed_messages_that_are_in_no_shard_stay_with_the_node(self):
        first, second, node = self.nodes
        self.publish_delayed(node)
        node.stop()
        file_faults.force_repair(node.data)
        self.restart(node)
        node.await_log("the replicas are complete again")
        self.assertEqual(1, self.delayed(node))
        self.assertIn("1 in exchange 'later'", self.ctl(node, "leave_cluster", code=69))

        self.ctl(first, "set_global_parameter", "cluster_replicate", '"durable"')
        first.await_log("leads the queues of shard")
        self.channel(first).queue_declare("q", durable=True)
        await_true(lambda: self.states() == ["follower", "follower", "leader"], self.logs)
        self.ctl(second, "await_online_quorum_plus_one")
        self.publish_delayed(second)  # A new exchange is replicated from the start.
        second.stop()
        file_faults.force_repair(second.data)
        self.restart(second)
        second.await_log("the replicas are complete again")
        self.assertEqual([], set_aside(second))
        await_true(lambda: max(self.delayed(one) for one in self.nodes) == 1, self.logs)

    def test_a_restored_delayed_message_is_routed_when_it_is_due(self):
        node = self.nodes[2]
        self.publish_delayed(node)
        channel = self.channel(self.nodes[0])
        channel.queue_declare("due", durable=True)
        channel.queue_bind("due", "later")
        self.channel(node).basic_publish(
            "later", "", b"soon", pika.BasicProperties(headers={"x-delay": 2000}))
        node.stop()
        file_faults.force_repair(node.data)
        self.restart(node)
        node.await_log("the replicas are complete again")
        await_true(lambda: self.delayed(node) == 1, self.logs)
        await_true(lambda: self.take_all(node, "due") == [b"soon"], self.logs)


@needs_own_broker
class DamageWhileRunningTest(ReplicaCase):
    settings = ("journal.size=4MB", "store.verify_interval=500")

    def test_a_damaged_table_and_a_damaged_identity_need_no_operator(self):
        node = self.nodes[2]
        file_faults.publish(node.broker, range(3), "local")
        self.publish(self.nodes[0], [file_faults.body_of(number) for number in range(60)])

        flipped = set()

        def damage_is_found():
            # A compaction may replace a table before anything reads the damaged block.
            for path in set(node.data.glob("store/*.sst")) - flipped:
                with contextlib.suppress(FileNotFoundError):
                    if path.stat().st_size > 500_000:
                        disk_damage.damage(path, 150_000)
                        flipped.add(path)
            return "stored data is damaged" in node.log()

        await_true(damage_is_found, node.log)
        node.await_log("the replicas are complete again")
        node.stop()
        disk_damage.damage(node.data / "cluster" / "node", 20)
        disk_damage.damage(node.data / "FORMAT", 0)
        self.restart(node)
        self.assertIn("its backup is used", node.log())
        self.assertEqual(1, node.log().count("moves its data"))
        self.group.await_members(3)
        self.assertEqual(list(range(3)), file_faults.take_all(node.broker, [], "local"))
        replica = self.open_alone(self.back_up(node)[0]).broker
        self.assertEqual(list(range(60)), file_faults.take_all(replica, []))


@needs_own_broker
class CopiedMemberTest(ReplicaCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")

    def await_reports(self, sender, receiver):
        """Waits until `receiver` has facts that `sender` has collected after this call began."""
        def uptime(at):
            url = f"http://127.0.0.1:{at.broker.http_port}/api/nodes/{self.name(sender)}"
            login = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()}
            with urllib.request.urlopen(urllib.request.Request(url, headers=login)) as reply:
                return json.load(reply).get("uptime", 0)

        now = uptime(sender)
        await_true(lambda: uptime(receiver) > now, self.logs, pause_s=0.2)

    def test_a_restored_member_rejoins_as_a_new_one_and_its_publishes_count(self):
        node = self.nodes[2]
        node.stop()
        copy = shutil.copytree(
            node.data, self.directory / "copy", ignore=shutil.ignore_patterns("ballast", "*.sock"))
        self.restart(node)
        self.publish(node, bodies(0, 30))
        self.back_up(node)  # Afterwards the node has stored all entries.
        # A shard's leader would notice the rollback too, but not if a slow machine replaces it.
        self.await_reports(node, self.nodes[1])
        node.broker.kill()
        self.await_reports(self.nodes[1], self.nodes[0])  # A node reads facts before it reports.
        node.wipe()
        copy.rename(node.data)
        self.restart(node)
        node.await_log("the data directory has been rolled back")
        node.await_log("the replicas are complete again")
        self.publish(node, bodies(30, 50))
        self.assertEqual(bodies(0, 50), self.replica_of(node))

    def restore_all(self, change_before_last):
        """Restores all members from snapshots, and starts those two that lack the change."""
        self.publish(self.nodes[0], bodies(0, 10))
        for node in self.nodes:
            if node is self.nodes[2]:
                change_before_last()
            self.back_up(node)  # Afterwards the node has applied all entries.
            self.snapshot(node, node.directory / "snapshot")
        self.group.kill()
        for node in self.nodes:
            node.wipe()
            (node.directory / "snapshot").rename(node.data)
        self.group.start(self.nodes[:2])
        for node in self.nodes[:2]:
            node.await_ready()

    def test_a_replica_that_the_restored_majority_contradicts_is_replaced(self):
        late = self.nodes[2]
        self.restore_all(lambda: self.publish(self.nodes[0], bodies(100, 130)))
        self.publish(self.nodes[0], bodies(10, 50))
        # These push the entries that differ out of the leader's log.
        self.publish(self.nodes[0], [bytes(500_000)] * 60)
        self.group.start([late])
        late.await_log("contradicts this node's at entry")
        late.await_log("the replicas are complete again")
        self.assertEqual(bodies(0, 50), self.replica_of(late.await_ready())[:50])

    def test_definitions_that_the_restored_majority_contradicts_are_never_served(self):
        def add_users():
            for number in range(10):
                self.ctl(self.nodes[0], "add_user", f"forgotten{number}", "secret")

        late = self.nodes[2]
        self.restore_all(add_users)
        self.ctl(self.nodes[0], "add_user", "recent", "secret")
        self.restart(late)
        users = self.ctl(late, "list_users")
        self.assertIn("recent", users)
        self.assertNotIn("forgotten", users)
        late.await_log("the replicas are complete again")
        self.assertEqual(bodies(0, 10), self.replica_of(late))

    def test_a_copy_from_before_a_repair_rejoins_by_itself(self):
        node = self.nodes[2]
        self.channel(node).queue_declare("local", durable=True)
        self.publish(node, bodies(0, 3), "local")
        node.stop()
        copy = shutil.copytree(
            node.data, self.directory / "copy", ignore=shutil.ignore_patterns("ballast", "*.sock"))
        file_faults.force_repair(node.data)
        self.restart(node)
        node.await_log("the replicas are complete again")
        self.publish(node, bodies(0, 30))
        node.broker.kill()
        node.wipe()
        copy.rename(node.data)
        self.restart(node)
        await_true(lambda: node.log().count("the replicas are complete again") == 2, self.logs)
        self.group.await_members(3)
        self.assertEqual(bodies(0, 30), self.replica_of(node))
        self.assertEqual(bodies(0, 3), self.take_all(node, "local"))
        shards = {found for one in self.nodes for found in re.findall(r"shard (\w{16})", one.log())}
        self.assertLessEqual(len(shards), 3)

    def test_a_clone_of_a_running_member_is_refused(self):
        node = self.nodes[2]
        port = PortHolder()
        self.addCleanup(port.socket.close)
        clone = Node(self.directory, "clone", port.number)
        self.snapshot(node, clone.data)
        self.group.start([clone])
        self.addCleanup(clone.broker.kill)
        with self.assertRaisesRegex(RuntimeError, "(?s)exit 78.*which still runs at"):
            clone.await_ready()
        self.group.await_members(3)
        self.publish(node, bodies(0, 5))
        self.assertEqual(bodies(0, 5), self.take_all(self.nodes[0]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
