"""A shovel in a cluster has one owner, which moves at a failure and stops when it is cut off."""

import json
import threading
import time

import pika

import leveret_broker
from cluster_nodes import OperateCase, connect, hang_up
from polling import await_true
from shovel_case import PERSISTENT, bodies, numbered, publish
from volumes import sized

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


class OwnQueues(OperateCase):
    def test_collected_and_parked_messages_move_with_their_shovel(self):
        members = self.cluster(replicate="durable")
        first = members.nodes[0]

        def wait(true):
            await_true(true, lambda: "".join(node.log() for node in members.nodes), 0.3)

        def status(node):
            return json.loads(self.ctl(
                node, "shovel_status", "state", "node", "warning", "--formatter", "json"))[0]

        def channel_at(node):
            connection = connect(node)
            self.addCleanup(hang_up, connection)
            channel = connection.channel()
            channel.confirm_delivery()
            return channel

        channel = channel_at(first)
        channel.queue_declare("out", durable=True)
        channel.queue_bind("out", "amq.direct", "known")
        self.ctl(first, "set_parameter", "shovel", "s", json.dumps({
            "src-uri": "amqp://", "src-exchange": "amq.topic", "src-exchange-key": "#",
            "dest-uri": "amqp://", "dest-exchange": "amq.direct", "reconnect-delay": 0.2}))
        wait(lambda: status(first)["state"] == "running")
        for key in ("odd", "known"):
            channel.basic_publish("amq.topic", key, key, PERSISTENT)
        wait(lambda: "shovel-parked.s" in status(first)["warning"])
        name = status(first)["node"]
        owner = next(node for node in members.nodes if name.startswith(node.name + "@"))
        self.assertEqual(0, owner.stop())
        channel = channel_at(self.others(members, owner)[0])
        channel.basic_publish("amq.topic", "known", "later", PERSISTENT)
        channel.queue_bind("out", "amq.direct", "odd")
        arrived = set()
        while arrived != {"odd", "known", "later"}:
            arrived.update(bodies(channel, "out", 1))


class LeavingSubscribers(OperateCase):
    def test_a_deleted_queue_makes_a_shovel_repeat_nothing_to_the_others(self):
        members = self.cluster(replicate="durable")
        connection = connect(members.nodes[0])
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        for name in ("in", "jobs"):
            channel.queue_declare(name, durable=True)
        channel.queue_bind("jobs", "amq.fanout")
        self.ctl(members.nodes[0], "set_parameter", "shovel", "s", json.dumps({
            "src-uri": "amqp://", "src-queue": "in",
            "dest-uri": "amqp://", "dest-exchange": "amq.fanout"}))
        for turn in range(sized(24, 60)):
            subscriber = connect(members.nodes[turn % 3])
            subscribing = subscriber.channel()
            queue = subscribing.queue_declare("", exclusive=True).method.queue
            subscribing.queue_bind(queue, "amq.fanout")
            batch = numbered(100 * turn, 100 * turn + 100)
            publish(channel, "in", batch[:50])
            # The shovel's node goes on routing to the queue until it learns of the deletion.
            leaving = threading.Thread(target=subscriber.close)
            leaving.start()
            publish(channel, "in", batch[50:])
            leaving.join()
            self.assertEqual(batch, bodies(channel, "jobs", 100))


class SourceAtAnotherNode(OperateCase):
    """A shovel with a full destination waits with a large message of another node's queue."""

    BODY = bytes(200_000)

    def start_waiting_shovel(self, arguments):
        members = self.cluster(replicate="durable")
        self.node = members.nodes[0]
        self.ctl(self.node, "set_policy", "full", "^out$",
                 '{"max-length": 0, "overflow": "reject-publish"}')
        self.ctl(self.node, "set_parameter", "shovel", "s", json.dumps({
            "src-uri": "amqp://", "src-queue": "in", "src-predeclared": True,
            "dest-uri": "amqp://", "dest-queue": "out", "reconnect-delay": 0.2}))
        await_true(lambda: "no queue" in str(self.status()), self.status, 0.2)
        other = next(node for node in members.nodes
                     if not self.status()["node"].startswith(node.name + "@"))
        connection = connect(other)
        self.addCleanup(hang_up, connection)
        self.channel = connection.channel()
        self.channel.confirm_delivery()
        self.channel.queue_declare("in", durable=True, arguments=arguments)
        self.channel.basic_publish("", "in", self.BODY, PERSISTENT)
        await_true(lambda: "is nacked" in str(self.status()), self.status, 0.2)

    def status(self):
        return json.loads(self.ctl(self.node, "shovel_status", "state", "node",
                                   "termination_reason", "--formatter", "json"))[0]

    def await_depth(self, queue, count):
        def depth():
            return self.channel.queue_declare(queue, passive=True).method.message_count
        await_true(lambda: depth() == count, lambda: f"{queue} has {depth()}: {self.status()}")

    def test_a_later_message_is_not_taken_for_one_that_was_given_back_and_purged(self):
        self.start_waiting_shovel({})
        self.await_depth("in", 1)
        self.channel.queue_purge("in")
        self.ctl(self.node, "clear_policy", "full")
        self.await_depth("out", 1)
        await_true(lambda: self.channel.queue_declare("in", passive=True).method.consumer_count,
                   self.status)
        self.channel.basic_publish("", "in", self.BODY, PERSISTENT)
        self.await_depth("out", 2)

    def test_messages_are_not_given_back_to_a_queue_that_would_drop_them(self):
        self.start_waiting_shovel({"x-max-length": 1})
        time.sleep(2)  # A shovel gives its messages back after one second.
        self.assertEqual(0, self.channel.queue_declare("in", passive=True).method.message_count)


if __name__ == "__main__":
    leveret_broker.main()
