"""docs/backup-and-restore.md: restoring a lost node, and a whole cluster."""

import os
import re
import unittest
from pathlib import Path

import pika

from cluster_nodes import Cluster, Node, OperateCase, connect
from file_faults import publish, take_all
from leveret_broker import ROOT, Broker, needs_own_broker
from manual_blocks import Reader, blocks
from polling import await_true

PERSISTENT = pika.BasicProperties(delivery_mode=2)


@needs_own_broker
class RestoreTest(OperateCase):
    def test_a_lost_nodes_messages_come_back_from_its_copy(self):
        cluster = self.cluster()
        lost, other = cluster.nodes[2], cluster.nodes[0]
        connection = connect(lost)
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("orders", durable=True)
        for number in range(5):
            channel.basic_publish("", "orders", b"%d" % number, PERSISTENT)
        copy = self.directory / "copy"
        self.ctl(lost, "backup", str(copy))

        lost.broker.kill()
        await_true(lambda: self.name(lost) not in
                   other.status()["running_nodes"], other.log)
        lost.wipe()
        self.ctl(other, "forget_cluster_node", self.name(lost))
        cluster.start([lost])
        lost.await_ready()
        cluster.await_members(3)

        old = Broker(copy, log_path=self.directory / "copy.log").start()
        self.addCleanup(old.kill)
        definitions = str(self.directory / "definitions.json")
        old_node = type("Copy", (), {"data": copy})
        self.ctl(old_node, "export_definitions", definitions)
        self.ctl(lost, "import_definitions", definitions)
        self.ctl(lost, "drain", "--from", old.url)
        channel = connect(lost).channel()
        found = [channel.basic_get("orders", auto_ack=True)[2]
                 for _ in range(5)]
        self.assertEqual([b"%d" % number for number in range(5)], found)

    def test_a_cluster_that_is_founded_on_a_truncated_backup_keeps_its_new_messages(self):
        cluster = Cluster(self.directory, 1)
        self.addCleanup(cluster.close)
        cluster.discovery = []
        node, = cluster.nodes
        old = Node(self.directory, "old", None).start([]).await_ready()
        self.addCleanup(old.stop)
        publish(old.broker, range(60))
        self.ctl(old, "backup", str(node.data))
        os.truncate(node.data / "journal/segment-1", 250_000)
        cluster.start()
        self.assertRaisesRegex(RuntimeError, "incomplete copy of a backup", node.await_ready)
        permission = Path(re.search(r"empty file (\S+)", node.log())[1])
        permission.touch()
        cluster.start()
        publish(node.await_ready().broker, [7], "new")
        node.stop()
        cluster.start()
        self.assertEqual([7], take_all(node.await_ready().broker, [], "new"))
        self.assertFalse(permission.exists())

    def test_the_manuals_commands_drain_a_backup_into_a_cluster(self):
        reader = Reader(self.directory / "machine")
        self.addCleanup(reader.stop_all)
        bodies = [b"%d" % number for number in range(5)]
        old = self.cluster(replicate="durable")
        channel = connect(old.nodes[0]).channel()
        channel.confirm_delivery()
        # These queues get different leaders.
        queues = ("orders", "invoices", "mails")
        for queue in queues:
            channel.queue_declare(queue, durable=True,
                                  arguments={"x-queue-leader-locator": "balanced"})
            for body in bodies:
                channel.basic_publish("", queue, body, PERSISTENT)
        channel.queue_declare("events", durable=True, arguments={"x-queue-type": "stream"})
        for body in bodies:
            channel.basic_publish("", "events", body, PERSISTENT)
        self.ctl(old.nodes[1], "backup", reader.place("/var/lib/leveret-backups/monday"))
        old.kill()

        (self.directory / "new").mkdir()
        new = Cluster(self.directory / "new", 3, 3, replicate="durable")
        self.addCleanup(new.close)
        new.start()
        new.await_members(3)
        new.await_ready()
        first, second, _ = new.nodes
        data = reader.directory / "var/lib/leveret"
        data.rmdir()
        data.symlink_to(first.data)
        reader.ports["5672"] = first.broker.port
        commands, = [block.text for block in blocks("sh", of=ROOT / "docs/backup-and-restore.md")
                     if block.needs == "cluster" and "import_definitions" in block.text]
        reader.type(commands)
        await_true(lambda: "events" not in self.ctl(first, "shovel_status"), first.log)

        self.ctl(first, "await_online_quorum_plus_one")
        first.broker.kill()
        channel = connect(second).channel()
        for queue in queues:
            found = [channel.basic_get(queue, auto_ack=True)[2] for _ in range(6)]
            self.assertEqual([*bodies, None], found, queue)
        self.assertEqual(5, channel.queue_declare("events", passive=True).method.message_count)


if __name__ == "__main__":
    unittest.main(verbosity=2)
