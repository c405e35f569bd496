"""Members whose data is damaged, rolled back or cloned, and backups of replicated queues."""

import base64
import contextlib
import json
import shutil
import signal
import types
import unittest
import urllib.request

import pika

import file_faults
from cluster_nodes import Node, OperateCase, PortHolder, await_true, connect, hang_up
from leveret_broker import Broker, needs_own_broker
from stream_clients import TRACKED, Reader, append, declare

PERSISTENT = pika.BasicProperties(delivery_mode=2)


def bodies(first, last):
    return [b"message-%06d" % number for number in range(first, last)]


def set_aside(node):
    return list(node.data.glob("set-aside-*"))


def flip_bit(node, body):
    """Damages the journal of a stopped node where it has `body`."""
    for path in (node.data / "journal").glob("segment-*"):
        with open(path, "r+b") as segment:
            at = segment.read(8 << 20).find(body)
            if at >= 0:
                segment.seek(at)
                segment.write(bytes([body[0] ^ 1]))
                return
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
        self.nodes[1].broker.kill()
        self.nodes[2].broker.kill()
        target = self.directory / "refused"
        self.assertIn("majority", self.ctl(self.nodes[0], "backup", str(target), code=69))
        self.assertFalse(target.exists())
        _, report = self.back_up(self.nodes[0], "--allow-incomplete")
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
            flip_bit(node, bodies(10, 11)[0])

    def test_a_damaged_member_is_replaced_without_an_operator(self):
        node = self.nodes[2]
        self.damage(node)
        self.restart(node)
        node.await_log("the replicas are complete again")
        self.assertEqual([], set_aside(node))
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
        self.publish(node, bodies(0, 3), "local")
        node.stop()
        flip_bit(node, bodies(1, 2)[0])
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

    def damage_identity(self, node):
        node.stop()
        file_faults.flip_bit(node.data / "cluster" / "node", 20)

    def test_old_data_is_deleted_only_if_no_delayed_message_is_only_there(self):
        first, second, node = self.nodes
        self.publish_delayed(node)
        self.damage_identity(node)
        self.ctl(first, "set_global_parameter", "cluster_replicate", '"durable"')
        self.restart(node)
        node.await_log("delayed messages of exchange 'later' in vhost '/' may be only in")
        node.await_log("is kept")
        self.assertEqual(1, self.delayed(self.open_alone(set_aside(node)[0])))

        self.channel(first).queue_declare("q", durable=True)
        await_true(lambda: self.states() == ["follower", "follower", "leader"], self.logs)
        self.ctl(second, "await_online_quorum_plus_one")
        self.publish_delayed(second)  # A new exchange is replicated from the start.
        self.damage_identity(second)
        self.restart(second)
        second.await_log("the replicas are complete again")
        self.assertEqual([], set_aside(second))
        await_true(lambda: any(self.delayed(one) for one in self.nodes), self.logs)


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
                        file_faults.flip_bit(path, 150_000)
                        flipped.add(path)
            return "stored data is damaged" in node.log()

        await_true(damage_is_found, node.log)
        node.await_log("the replicas are complete again")
        node.stop()
        file_faults.flip_bit(node.data / "cluster" / "node", 20)
        self.restart(node)
        await_true(lambda: node.log().count("the replicas are complete again") == 2, node.log)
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

    def snapshot(self, node, target):
        node.broker.process.send_signal(signal.SIGSTOP)
        shutil.copytree(node.data, target, ignore=shutil.ignore_patterns("ballast", "*.sock"))
        node.broker.process.send_signal(signal.SIGCONT)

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
