"""`leveret ctl drain` on a node that does not lead the queues."""

import json
import unittest

import pika

import drain_rounds
from cluster_nodes import OperateCase, connect, hang_up
from drain_rounds import Drain
from leveret_broker import needs_own_broker
from polling import await_true

QUORUM = {"x-queue-type": "quorum"}
ROOMY = {"x-max-length": 1_000_000}
COUNT = 60_000


class DrainCase(OperateCase):
    """The drain runs on `self.near`, and `self.far` leads the queues."""

    def setUp(self):
        super().setUp()
        self.old = drain_rounds.old_broker()
        self.addCleanup(self.old.stop)
        self.address = drain_rounds.host_port(self.old)
        self.nodes = self.start_cluster()
        self.near, _, self.far = self.nodes.nodes
        self.nodes.await_streams()

    def start_cluster(self):
        return self.cluster(replicate="policy")

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection.channel()

    def declare(self, queue, arguments):
        self.channel(self.far).queue_declare(queue, durable=True, arguments=arguments)

    def fill(self, queue, bodies):
        with pika.BlockingConnection(pika.ConnectionParameters(*self.old.address)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare(queue, durable=True)
            channel.queue_bind(queue, "amq.direct", f"to-{queue}")
            for body in bodies:
                channel.basic_publish("amq.direct", f"to-{queue}", body)

    def drain(self):
        return Drain(self.near.data, self.address).finish()

    def take(self, queue):
        """Empties the queue, and checks that its messages are as `fill` published them."""
        channel = self.channel(self.near)
        bodies = []
        while (got := channel.basic_get(queue, auto_ack=True))[0]:
            method, properties, body = got
            self.assertEqual(("amq.direct", f"to-{queue}"), (method.exchange, method.routing_key))
            self.assertNotIn(drain_rounds.MARK.decode(), properties.headers or {})
            bodies.append(body)
        return bodies


@needs_own_broker
class AtAFollower(DrainCase):
    def leader_of(self, queue):
        rows = json.loads(self.ctl(self.near, "list_queues", "name", "pid", "--formatter", "json"))
        pid, = [row["pid"] for row in rows if row["name"] == queue]
        return pid.partition("@")[0].lstrip("<")

    def declare(self, queue, arguments):
        """A new cluster elects its leaders freely, so this tries each node's shard."""
        def is_led_by_far():
            for node in reversed(self.nodes.nodes):
                channel = self.channel(node)
                channel.queue_declare(queue, durable=True, arguments=arguments)
                if self.leader_of(queue) == self.far.name:
                    return True
                channel.queue_delete(queue)
            self.ctl(self.far, "rebalance", "all")
            return False

        await_true(is_led_by_far, self.far.log)

    def test_replicated_and_unreplicated_queues_are_filled(self):
        bodies = [b"%d" % number for number in range(200)]
        kinds = {"classic": {}, "quorum": QUORUM, "limited": ROOMY, "both": QUORUM | ROOMY}
        for queue, arguments in kinds.items():
            self.declare(queue, arguments)
            self.fill(queue, bodies)
        code, out, errors = self.drain()
        self.assertEqual(0, code, errors)
        self.assertEqual(dict.fromkeys(kinds, 200),
                         {row["name"]: row["moved"] for row in json.loads(out)})
        for queue in kinds:
            self.assertEqual(bodies, self.take(queue), queue)

    def test_a_full_queue_drops_nothing_and_keeps_the_order(self):
        # The third message would fit, but must not overtake the second.
        bodies = [b"a" * 60, b"b" * 60, b"c", b"d"]
        kinds = {"classic": {}, "quorum": QUORUM}
        for queue, arguments in kinds.items():
            self.declare(queue, arguments | {"x-max-length-bytes": 100})
            self.fill(queue, bodies)
        code, _, errors = self.drain()
        self.assertEqual(69, code, errors)
        for queue in kinds:
            self.assertIn(f"queue '{queue}': the queue is full here", errors)
            self.assertEqual(bodies[:1], self.take(queue), queue)
        code, _, errors = self.drain()
        self.assertEqual(0, code, errors)
        for queue in kinds:
            self.assertEqual(bodies[1:], self.take(queue), queue)

    def test_a_queue_whose_node_is_down_is_skipped(self):
        for queue, arguments in (("a", {}), ("b", QUORUM)):
            self.declare(queue, arguments)
            self.fill(queue, [b"one"])
        self.far.stop()
        code, _, errors = self.drain()
        self.assertEqual(69, code, errors)
        self.assertIn("queue 'a': it is unavailable here", errors)
        self.assertEqual([b"one"], self.take("b"))

    def drain_through_a_kill(self, arguments):
        """Returns the result of a drain during which the queue's leader is killed."""
        self.declare("moved", arguments)
        drain_rounds.fill(self.address, "moved", COUNT, 200)
        drain = Drain(self.near.data, self.address)
        drain_rounds.await_messages(self.far.broker, "moved", 1000, drain)
        self.far.broker.kill()
        return drain.finish()

    def check_resumed(self, result):
        code, _, errors = result
        # On a busy machine, the drain may have finished before the kill.
        if code != 0:
            self.assertIn("Run the same command again", errors)
        self.nodes.start([self.far])
        self.far.await_ready()
        await_true(lambda: self.drain()[0] == 0, self.near.log)
        messages = drain_rounds.read_all(self.near.broker.host_port, "moved")
        self.assertEqual([], list(drain_rounds.faults_of(messages, COUNT)))

    def test_a_failover_neither_loses_nor_repeats_a_message(self):
        code, _, errors = self.drain_through_a_kill(QUORUM)
        self.assertEqual(0, code, errors)
        messages = drain_rounds.read_all(self.near.broker.host_port, "moved")
        self.assertEqual([(number, False) for number in range(COUNT)], messages)

    def test_duplicates_are_marked_after_a_failover_of_a_limited_queue(self):
        self.check_resumed(self.drain_through_a_kill(QUORUM | ROOMY))

    def test_duplicates_are_marked_after_the_loss_of_a_queues_only_node(self):
        self.check_resumed(self.drain_through_a_kill({}))


if __name__ == "__main__":
    unittest.main(verbosity=2)
