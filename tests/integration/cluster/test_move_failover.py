"""By default, queues share a shard, so a failover cannot double the messages that move."""

import pika

import leveret_broker
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from leveret_broker import LEVERET, needs_own_broker, spawn
from polling import await_true
from volumes import sized

MESSAGES = sized(10_000, 30_000)


@needs_own_broker
class MoveFailover(OperateCase):
    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection.channel()

    def test_a_failover_leaves_each_moved_message_in_one_queue(self):
        cluster = Cluster(self.directory, 3, 3, replicate="durable")
        self.addCleanup(cluster.close)
        cluster.placement = []
        cluster.start()
        cluster.await_ready()
        cluster.await_streams()
        for node, queue in zip(cluster.nodes, ("target", "source")):
            self.channel(node).queue_declare(queue, durable=True,
                                             arguments={"x-queue-type": "quorum"})
        leader = self.queue_leader(cluster, "source")
        self.assertIs(leader, self.queue_leader(cluster, "target"))
        survivor = next(node for node in cluster.nodes if node is not leader)
        publisher = self.channel(survivor)
        for number in range(MESSAGES):
            publisher.basic_publish("", "source", b"%0200d" % number,
                                    pika.BasicProperties(delivery_mode=2))
        publisher.close()
        watcher = self.channel(survivor)

        def depth(queue):
            return watcher.queue_declare(queue, passive=True).method.message_count

        move = spawn([LEVERET, "ctl", "--data-dir", str(leader.data), "-q", "move_messages",
                      "source", "target"])
        self.addCleanup(move.wait)
        await_true(lambda: depth("target"), leader.log, pause_s=0.001)
        leader.broker.kill()
        self.assertEqual(MESSAGES, depth("source") + depth("target"))


if __name__ == "__main__":
    leveret_broker.main()
