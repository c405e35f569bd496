"""A shovel in a cluster has one owner, which moves at a failure and stops when it is cut off."""

import json

import pika

import leveret_broker
from cluster_nodes import OperateCase, await_true, connect, hang_up
from shovel_case import numbered, publish

NAMES = ("a", "b", "c")


class Owners(OperateCase):
    """Three shovels of a file of definitions move messages from one broker into the cluster."""

    def setUp(self):
        super().setUp()
        central = leveret_broker.Broker(self.directory / "central").start()
        self.addCleanup(central.stop)
        connection = pika.BlockingConnection(pika.URLParameters(central.url + "?heartbeat=0"))
        self.addCleanup(hang_up, connection)
        self.there = connection.channel()
        self.there.confirm_delivery()
        for name in NAMES:
            self.there.queue_declare(name, durable=True, arguments={"x-queue-type": "stream"})
        definitions = self.directory / "definitions.json"
        definitions.write_text(json.dumps({
            "vhosts": [{"name": "/"}],
            "users": [{"name": "guest", "password": "guest", "tags": []}],
            "permissions": [
                {"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
            "parameters": [
                {"vhost": "/", "component": "shovel", "name": name, "value": {
                    "src-uri": central.url, "src-queue": name, "reconnect-delay": 0.2,
                    "dest-uri": "amqp://", "dest-queue": name}} for name in NAMES]}))
        self.settings = [f"load_definitions={definitions}"]
        self.members = self.cluster(relayed=True, replicate="durable")

    def wait(self, true):
        await_true(true, lambda: "".join(node.log() for node in self.members.nodes), 0.3)

    def statuses(self, node):
        return json.loads(self.ctl(node, "shovel_status", "name", "state", "node", "forwarded",
                                   "termination_reason", "--formatter", "json"))

    def named(self, name):
        return next(node for node in self.members.nodes if name.startswith(node.name + "@"))

    def consumers(self):
        return [self.there.queue_declare(name, passive=True).method.consumer_count
                for name in NAMES]

    def await_owners(self, nodes):
        """Waits until the nodes agree that each shovel runs on one of them."""
        names = {node.name for node in nodes}

        def agreed():
            seen = {tuple(row["state"] == "running" and row["node"].partition("@")[0]
                          for row in self.statuses(node)) for node in nodes}
            return len(seen) == 1 and set(*seen) <= names and self.consumers() == [1, 1, 1]

        self.wait(agreed)

    def first_deliveries(self, node, queue, count):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        arrived = {}
        for _, _, body in connection.channel().consume(queue, auto_ack=True):
            arrived[body.decode()] = True
            if len(arrived) == count:
                return list(arrived)

    def test_links_move_with_their_offsets_and_a_minority_stops_them(self):
        self.await_owners(self.members.nodes)
        for name in NAMES:
            publish(self.there, name, numbered(0, 5))
        self.wait(lambda: all(row["forwarded"] for row in self.statuses(self.members.nodes[0])))
        # The shovels start at the end of their streams, so a lost offset would lose messages.
        leader = self.named(self.members.nodes[0].status()["leveret"]["leader"])
        survivors = self.others(self.members, leader)
        self.assertEqual(0, leader.stop())
        for name in NAMES:
            publish(self.there, name, numbered(5, 10))
        self.await_owners(survivors)
        self.members.start([leader])
        leader.await_ready()
        self.await_owners(self.members.nodes)

        victim = self.named(self.statuses(leader)[0]["node"])
        victim.broker.kill()
        survivors = self.others(self.members, victim)
        for name in NAMES:
            publish(self.there, name, numbered(10, 15))
        self.await_owners(survivors)
        for name in NAMES:
            self.assertEqual(numbered(0, 15), self.first_deliveries(survivors[0], name, 15))

        self.members.part()
        self.wait(lambda: self.consumers() == [0, 0, 0])
        self.wait(lambda: "majority" in str(self.statuses(survivors[0])))


if __name__ == "__main__":
    leveret_broker.main()
