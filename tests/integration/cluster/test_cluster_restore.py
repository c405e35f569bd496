"""`recover_cluster --from` makes a backup the first node of a new cluster."""

import shutil
import unittest

import pika

import file_faults
import released
import released_contents
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true
from stream_clients import TRACKED, Reader, append, declare
from sqs_client import client_of


@needs_own_broker
class RestoreFromBackupTest(OperateCase):
    settings = ("sqs.tcp.port=0",)

    def connect(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection

    def start_first(self, cluster):
        self.addCleanup(cluster.close)
        first = cluster.nodes[0]
        cluster.start([first])
        await_true(first.status, first.log)
        return first

    def fill(self, node):
        connection = self.connect(node)
        channel = declare(connection)
        append(connection, range(20))
        reader = Reader(connection, "first", TRACKED, tag="billing")
        self.assertEqual(list(range(5)), reader.numbers(5))
        channel.queue_declare("q", durable=True)
        channel.basic_publish("", "q", b"kept", pika.BasicProperties(delivery_mode=2))
        channel.exchange_declare("later", "x-delayed-message", durable=True,
                                 arguments={"x-delayed-type": "fanout"})
        channel.basic_publish("later", "", b"m", pika.BasicProperties(headers={"x-delay": 10**7}))
        connection.close()
        sqs = client_of(node.broker)
        url = sqs.create_queue(QueueName="jobs", Attributes={"VisibilityTimeout": "77"})["QueueUrl"]
        sqs.send_message(QueueUrl=url, MessageBody="job")

    def expect_contents(self, node):
        connection = self.connect(node)
        self.assertEqual(b"kept", connection.channel().basic_get("q")[2])
        reader = Reader(connection, "first", TRACKED, tag="billing")
        self.assertEqual(list(range(5, 20)), reader.numbers(15))
        await_true(lambda: "later\t1" in self.ctl(
            node, "list_exchanges", "name", "messages_delayed"), node.log)
        sqs = client_of(node.broker)
        url = sqs.get_queue_url(QueueName="jobs")["QueueUrl"]
        attributes = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
        self.assertEqual("77", attributes["VisibilityTimeout"])
        messages = sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
        self.assertEqual(["job"], [message["Body"] for message in messages])

    def test_the_new_cluster_has_everything_and_survives_its_first_node(self):
        old = self.cluster(replicate="durable")
        self.fill(old.nodes[0])
        backup = self.directory / "backup"
        self.ctl(old.nodes[1], "backup", str(backup))
        restore = ("recover_cluster", "--from", str(backup))
        self.assertIn("has queues", self.ctl(old.nodes[1], *restore, code=69))
        old.kill()

        (self.directory / "new").mkdir()
        new = Cluster(self.directory / "new", 3, 3, replicate="durable")
        new.discovery += self.settings
        first = self.start_first(new)
        cut = shutil.copytree(backup, self.directory / "cut")
        for segment in (cut / "journal").iterdir():
            segment.unlink()
        for bad, reason in ((cut, "the journal ends"), (self.directory, "not a backup")):
            self.assertIn(reason, self.ctl(first, "recover_cluster", "--from", str(bad), code=70))
        self.assertIn("intact", self.ctl(first, *restore, "--report-only"))
        self.assertEqual([], first.status()["leveret"]["members"])
        self.assertFalse((first.data / "restoring").exists())

        self.ctl(first, *restore)
        self.assertIn("has queues", self.ctl(first, *restore, code=69))
        new.start(new.nodes[1:])
        new.await_members(3)
        self.ctl(first, "await_online_quorum_plus_one")
        first.broker.kill()
        self.expect_contents(new.nodes[1].await_ready())

    def test_blank_nodes_that_have_met_become_the_restored_cluster(self):
        old = self.cluster(replicate="durable")
        self.fill(old.nodes[0])
        backup = self.directory / "backup"
        self.ctl(old.nodes[1], "backup", str(backup))
        old.kill()

        (self.directory / "new").mkdir()
        new = Cluster(self.directory / "new", 3, 3, replicate="durable")
        self.addCleanup(new.close)
        new.discovery += self.settings
        new.start()
        new.await_ready()
        first, second, third = new.nodes
        restore = ("recover_cluster", "--from", str(backup))
        third.stop()
        self.assertIn("does not answer", self.ctl(second, *restore, code=69))
        new.start([third])
        third.await_ready()
        channel = self.connect(third).channel()
        channel.confirm_delivery()
        for queue in ("unused", "used"):
            channel.queue_declare(queue)
        channel.basic_publish("", "used", b"new")
        self.assertIn("'used'", self.ctl(second, *restore, code=69))
        channel.queue_delete("used")
        channel.queue_declare("q", durable=True)
        self.assertIn("would leave", self.ctl(second, *restore, "--report-only"))

        self.ctl(second, *restore)
        self.ctl(second, "await_online_nodes", "3")
        self.ctl(second, "await_online_quorum_plus_one")
        second.broker.kill()
        self.expect_contents(first.await_ready())

    def test_set_aside_data_has_all_that_its_node_confirmed(self):
        old = self.cluster(replicate="durable")
        node = old.nodes[0]
        channel = self.connect(node).channel()
        channel.queue_declare("q", durable=True)
        channel.confirm_delivery()
        self.ctl(node, "await_online_quorum_plus_one")
        old.nodes[2].broker.kill()  # Now each confirm needs this node's disk.
        for _ in range(200):
            channel.basic_publish("", "q", b"m", pika.BasicProperties(delivery_mode=2))
        old.kill()
        (node.data / "without-damaged-tables").touch()
        old.start([node])
        node.await_log("waits for a member")
        node.broker.kill()
        source, = node.data.glob("set-aside-*")

        (self.directory / "new").mkdir()
        first = self.start_first(Cluster(self.directory / "new", 3, 3, replicate="durable"))
        self.ctl(first, "recover_cluster", "--from", str(source))
        queue = self.connect(first.await_ready()).channel().queue_declare("q", passive=True)
        self.assertEqual(200, queue.method.message_count)

    def test_a_data_directory_is_restored_without_its_lock_file(self):
        old, = self.cluster(size=1).nodes
        file_faults.publish(old.broker, [7])
        old.stop()
        (old.data / "lock").unlink()
        (self.directory / "new").mkdir()
        first = self.start_first(Cluster(self.directory / "new", 3, 3))
        self.ctl(first, "recover_cluster", "--from", str(old.data))
        self.assertEqual([7], file_faults.take_all(first.await_ready().broker, []))

    def test_a_copy_from_before_the_cluster_grew_rejoins(self):
        old = self.cluster(replicate="durable")
        backup = self.directory / "backup"
        self.ctl(old.nodes[0], "backup", str(backup))
        old.kill()
        (self.directory / "new").mkdir()
        new = Cluster(self.directory / "new", 3, 3, replicate="durable")
        first = self.start_first(new)
        self.ctl(first, "recover_cluster", "--from", str(backup))
        first.await_ready().stop()
        copy = self.directory / "copy"
        file_faults.snapshot(first.data, copy)
        # Blank nodes that reach no member found a cluster of their own.
        new.start([first])
        first.await_ready()
        new.start(new.nodes[1:])
        new.await_members(3)
        self.ctl(first, "await_online_quorum_plus_one")
        first.broker.kill()
        self.ctl(new.nodes[1].await_ready(), "add_vhost", "later")
        first.wipe()
        copy.rename(first.data)
        new.start([first])
        first.await_log("the replicas are complete again")
        self.assertIn("later", self.ctl(first, "list_vhosts"))

    def restore_release(self, release, kind, member):
        """Restores the directory `member` of one of a release's archives, and returns the node."""
        old, new = self.directory / release.name, self.directory / f"new-{release.name}"
        written_s = release.unpack(kind, old)
        new.mkdir()
        cluster = released.three_nodes(new)
        cluster.nodes[0].environment = released.clock_at(written_s, new)
        first = self.start_first(cluster)
        self.ctl(first, "recover_cluster", "--from", str(old / member))
        return first.await_ready()

    def test_a_killed_member_of_each_released_version_is_restored(self):
        for release in filter(lambda one: one.replicates, released.all_releases()):
            with self.subTest(release.name):
                first = self.restore_release(release, "cluster", "n0/data")
                self.assertEqual(
                    [], released_contents.changes(release.cluster_expected, first.broker))

    def test_a_backup_of_each_released_version_is_restored(self):
        releases = [release for release in released.all_releases() if release.has_backup]
        self.assertTrue(releases)
        for release in releases:
            with self.subTest(release.name):
                first = self.restore_release(release, "backup", ".")
                self.assertEqual([], released.changes(release.cluster_expected, first.broker))


if __name__ == "__main__":
    unittest.main(verbosity=2)
