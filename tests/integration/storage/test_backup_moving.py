"""Copies of a cluster's data have the messages that were moving between queues meanwhile."""

import threading
import unittest

import pika

import released
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from leveret_broker import Broker, needs_own_broker
from polling import await_true
from volumes import sized

QUEUES = ("expiring", "due", "retried", "dead")
# By the time so many messages are confirmed, the first ones have begun to move.
HEAD_START = sized(300, 600)


def dead_letters_to(queue):
    return {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": queue}


class MovingMessages(threading.Thread):
    """Publishes messages that expire into another shard, are delayed, or are requeued. None of them
    leaves the broker."""

    def __init__(self, nodes):
        super().__init__()
        self.confirmed = []
        self.ends = threading.Event()
        other = connect(nodes[1])
        other.channel().queue_declare("dead", durable=True)
        other.close()
        self.connection = connect(nodes[0])
        self.channel = self.connection.channel()
        self.channel.confirm_delivery()
        self.channel.queue_declare("expiring", durable=True,
                                   arguments={"x-message-ttl": 500, **dead_letters_to("dead")})
        self.channel.queue_declare("retried", durable=True, arguments={"x-queue-type": "quorum"})
        self.channel.queue_declare("due", durable=True)
        self.channel.exchange_declare("later", "x-delayed-message", durable=True,
                                      arguments={"x-delayed-type": "fanout"})
        self.channel.queue_bind("due", "later")

    def publish(self, exchange, key, headers=None):
        body = b"%d" % len(self.confirmed)
        self.channel.basic_publish(
            exchange, key, body, pika.BasicProperties(delivery_mode=2, headers=headers))
        self.confirmed.append(body)

    def run(self):
        try:
            while not self.ends.wait(0.005):
                self.publish("", "expiring")
                self.publish("later", "", {"x-delay": 500})
                self.publish("", "retried")
                got = self.channel.basic_get("retried")[0]
                if got:
                    self.channel.basic_nack(got.delivery_tag)
        except pika.exceptions.AMQPError:
            pass  # The test has killed the nodes.

    def await_more(self, count):
        """Returns all that is confirmed when `count` more messages are."""
        wanted = len(self.confirmed) + count
        await_true(lambda: len(self.confirmed) >= wanted, lambda: "the publisher is stuck")
        return set(self.confirmed)

    def end(self):
        self.ends.set()
        self.join()
        hang_up(self.connection)


@needs_own_broker
class MovingMessagesTest(OperateCase):
    def start_traffic(self, cluster):
        traffic = MovingMessages(cluster.nodes)
        for queue in QUEUES:
            self.queue_leader(cluster, queue)
        traffic.start()
        self.addCleanup(traffic.end)
        return traffic

    def expect_all(self, broker, promised):
        connection = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", broker.port))
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        missing = set(promised)
        for queue in QUEUES:
            channel.basic_consume(queue, lambda *got: missing.discard(got[3]), auto_ack=True)

        def has_all():
            connection.process_data_events(0.05)
            return not missing

        await_true(has_all, lambda: f"{len(missing)} of {len(promised)} messages are missing", 0)

    def open_alone(self, directory):
        broker = Broker(directory)
        self.addCleanup(broker.kill)
        broker.start()
        return broker

    def restore(self, backup):
        (self.directory / "new").mkdir()
        cluster = Cluster(self.directory / "new", 3, 3, replicate="durable")
        self.addCleanup(cluster.close)
        first = cluster.nodes[0]
        cluster.start([first])
        await_true(first.status, first.log)
        self.ctl(first, "recover_cluster", "--from", str(backup))
        return first.await_ready().broker

    def test_the_backup_of_each_node_has_them(self):
        cluster = self.cluster(replicate="durable")
        traffic = self.start_traffic(cluster)
        traffic.await_more(HEAD_START)
        promised = []
        for node in cluster.nodes:
            promised.append(traffic.await_more(30))
            self.ctl(node, "backup", str(self.directory / f"backup-{node.name}"))
        cluster.kill()
        self.expect_all(self.restore(self.directory / "backup-n0"), promised[0])
        for index in (1, 2):
            self.expect_all(self.open_alone(self.directory / f"backup-n{index}"), promised[index])

    def test_data_that_was_set_aside_has_them_when_it_is_opened_alone(self):
        cluster = self.cluster(replicate="durable")
        traffic = self.start_traffic(cluster)
        node = cluster.nodes[0]
        cluster.nodes[2].broker.kill()  # Now each commit needs the first node's disk.
        promised = traffic.await_more(HEAD_START)
        cluster.kill()
        (node.data / "without-damaged-tables").touch()
        cluster.start([node])
        node.await_log("waits for a member")
        node.broker.kill()
        source, = node.data.glob("set-aside-*")
        self.expect_all(self.open_alone(source), promised)

    def test_a_backup_of_version_0_4_opens_with_the_messages_of_its_logs(self):
        backup = self.directory / "backup"
        released.Release("8725843").unpack("backup-moving", backup)
        promised = {b"%d" % number for number in range(600)}
        self.expect_all(self.restore(backup), promised)
        self.expect_all(self.open_alone(backup), promised)


if __name__ == "__main__":
    unittest.main(verbosity=2)
