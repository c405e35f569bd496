"""A shovel in a cluster has one owner, which moves at a failure and stops when it is cut off."""

import json

import pika

import leveret_broker
from cluster_nodes import OperateCase, await_true, connect, hang_up
from shovel_case import numbered, publish


class Owners(OperateCase):
    def statuses(self, node):
        return json.loads(self.ctl(node, "shovel_status", "--formatter", "json"))

    def test_the_link_moves_and_a_minority_stops_it(self):
        central = leveret_broker.Broker().start()
        self.addCleanup(central.stop)
        connection = pika.BlockingConnection(pika.URLParameters(central.url + "?heartbeat=0"))
        self.addCleanup(hang_up, connection)
        there = connection.channel()
        there.confirm_delivery()
        there.queue_declare("in", durable=True)
        cluster = self.cluster(relayed=True, replicate="durable")
        value = json.dumps({"src-uri": central.url, "src-queue": "in", "reconnect-delay": 0.2,
                            "dest-uri": "amqp://", "dest-queue": "out"})

        def wait(true):
            await_true(true, lambda: "".join(node.log() for node in cluster.nodes), 0.2)

        def consumers():
            return there.queue_declare("in", passive=True).method.consumer_count

        def owner_among(nodes):
            """Waits until they all report that the shovel runs on the same one of them."""
            found = []

            def agreed():
                seen = {row["state"] == "running" and row["node"].partition("@")[0]
                        for node in nodes for row in self.statuses(node)}
                found[:] = [node for node in nodes if seen == {node.name}]
                return found and consumers() == 1

            wait(agreed)
            return found[0]

        def is_set():
            try:
                return self.ctl(cluster.nodes[1], "set_parameter", "shovel", "s", value) or 1
            except AssertionError as refusal:
                # A new cluster raises its feature level shortly after it has formed.
                self.assertIn("needs version 0.3.0", str(refusal))
                return False

        wait(is_set)
        publish(there, "in", numbered(0, 5))
        first = owner_among(cluster.nodes)

        first.broker.kill()
        publish(there, "in", numbered(5, 10))
        second = owner_among(self.others(cluster, first))
        here = connect(second)
        self.addCleanup(hang_up, here)
        arrived = {}
        for _, _, body in here.channel().consume("out", auto_ack=True):
            arrived[body.decode()] = True
            if len(arrived) == 10:
                break
        self.assertEqual(numbered(0, 10), list(arrived))

        cluster.part()
        wait(lambda: consumers() == 0)
        wait(lambda: "majority" in str(self.statuses(second)))


if __name__ == "__main__":
    leveret_broker.main()
