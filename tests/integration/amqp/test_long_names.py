"""Names and routing keys of more than 255 bytes are refused at every entry point, and what
version 0.3.0 has stored with them opens and can be repaired."""

import json
import subprocess
import sys
import tempfile
import unittest
import urllib.error
from pathlib import Path

import pika

import released
import sqs_client
from cluster_nodes import Cluster
from leveret_broker import LEVERET, Broker, needs_own_broker
from management_api import ManagementCase
from polling import await_true
from released_contents import ask, connect

LONG = "n" * 300
LONGEST = LONG[:255]
PERSISTENT = pika.BasicProperties(delivery_mode=2)


def ctl(data_dir, *words):
    return subprocess.run([LEVERET, "ctl", "--data-dir", str(data_dir), *words],
                          capture_output=True, text=True)


def publish(broker, queue, body, exchange="amq.default", **properties):
    return ask(broker, "POST", f"exchanges/%2F/{exchange}/publish", {
        "routing_key": queue, "payload": body, "payload_encoding": "string",
        "properties": {"delivery_mode": 2, **properties}})


def take(broker, queue, count=100):
    return ask(broker, "POST", f"queues/%2F/{queue}/get",
               {"count": count, "ackmode": "ack_requeue_false", "encoding": "auto"})


def bodies(broker, queue):
    return [one["payload"] for one in take(broker, queue)]


def await_queue(broker, queue, field, value):
    def now():
        try:
            return ask(broker, "GET", f"queues/%2F/{queue}").get(field)
        except urllib.error.HTTPError as error:
            return error
    await_true(lambda: now() == value, lambda: f"{field} is {now()}\n{broker.log_text()}")


def dead_lettering(key):
    return {"x-message-ttl": 0, "x-dead-letter-exchange": "amq.fanout",
            "x-dead-letter-routing-key": key}


@needs_own_broker
class Refused(ManagementCase):
    durable = True
    settings = ("management.tcp.port=0", "sqs.tcp.port=0", "sqs.tcp.ip=127.0.0.1")

    def too_long(self, verb, path, body):
        self.assertIn("has 300 bytes, and the limit is 255", self.done(400, verb, path, body).text)

    def test_in_arguments_over_amqp(self):
        connection = connect(self.broker)
        self.addCleanup(connection.close)
        for declare in (
                lambda c: c.queue_declare("q", arguments=dead_lettering(LONG)),
                lambda c: c.queue_declare("q", arguments={"x-dead-letter-exchange": LONG}),
                lambda c: c.exchange_declare("x", arguments={"alternate-exchange": LONG})):
            with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "406.*300 bytes"):
                declare(connection.channel())
        channel = connection.channel()
        channel.queue_declare("dead")
        channel.queue_bind("dead", "amq.fanout")
        channel.queue_declare("q", arguments=dead_lettering(LONGEST))
        channel.basic_publish("", "q", b"m")
        self.assertEqual(LONGEST, next(channel.consume("dead"))[0].routing_key)

    def test_over_http(self):
        self.done(201, "PUT", "/queues/%2F/q", {})
        self.too_long("PUT", f"/vhosts/{LONG}", {})
        self.too_long("PUT", f"/exchanges/%2F/{LONG}", {"type": "fanout"})
        self.too_long("PUT", f"/queues/%2F/{LONG}", {})
        self.too_long("POST", "/bindings/%2F/e/amq.direct/q/q", {"routing_key": LONG})
        self.too_long("POST", "/bindings/%2F/e/amq.direct/e/amq.topic", {"routing_key": LONG})
        for key in ("dead-letter-exchange", "dead-letter-routing-key", "alternate-exchange"):
            self.too_long("PUT", "/policies/%2F/p", {"pattern": "", "definition": {key: LONG}})
        self.done(400, "PUT", f"/vhost-limits/%2F/{LONG}", {"value": 1})
        self.done(400, "PUT", f"/user-limits/guest/{LONG}", {"value": 1})
        self.done(201, "PUT", f"/queues/%2F/{LONGEST}", {})

    def test_in_imports_and_by_ctl(self):
        queue = {"name": "q", "vhost": "/", "durable": True}
        binding = {"vhost": "/", "source": "amq.direct", "destination": "q",
                   "destination_type": "queue", "routing_key": LONG}
        for definitions in ({"queues": [{**queue, "name": LONG}]},
                            {"queues": [{**queue, "arguments": dead_lettering(LONG)}]},
                            {"queues": [queue], "bindings": [binding]}):
            self.too_long("POST", "/definitions", definitions)
        self.assertEqual([], self.get("/queues"))
        self.done(400, "POST", "/definitions",
                  {"global_parameters": [{"name": "\0hidden", "value": 1}]})
        for words in (("add_vhost", LONG),
                      ("set_policy", "p", "", json.dumps({"dead-letter-routing-key": LONG}))):
            done = ctl(self.broker.data_dir, *words)
            self.assertNotEqual(0, done.returncode)
            self.assertIn("300 bytes", done.stderr)

    def test_a_file_of_definitions_still_starts_the_broker(self):
        path = self.directory / "definitions.json"
        path.write_text(json.dumps({"queues": [
            {"name": "q", "vhost": "/", "durable": True, "arguments": dead_lettering(LONG)}]}))
        self.broker.stop()
        self.broker.settings.append(f"load_definitions={path}")
        self.broker.start()
        self.assertIn("300 bytes", self.broker.log_text())
        self.get("/queues/%2F/q")

    def test_in_the_uri_of_a_shovel(self):
        self.done(201, "PUT", "/parameters/shovel/%2F/s", {"value": {
            "src-uri": f"amqp://guest:guest@{self.broker.host_port}/{LONG}", "src-queue": "a",
            "dest-uri": "amqp://", "dest-queue": "b"}})
        self.broker.await_log("has more than 255 bytes")

    def test_an_sqs_delay_in_a_queue_with_the_longest_name(self):
        self.done(201, "PUT", f"/queues/%2F/{LONGEST}", {"durable": True})
        sqs = sqs_client.client_of(self.broker)
        with self.assertRaises(sqs.exceptions.ClientError):
            sqs.send_message(QueueUrl=f"http://127.0.0.1/0/{LONGEST}", MessageBody="m",
                             DelaySeconds=1)
        sqs.send_message(QueueUrl=f"http://127.0.0.1/0/{LONGEST}", MessageBody="m")
        self.assertEqual(["m"], bodies(self.broker, LONGEST))


@needs_own_broker
class StoredWhole(ManagementCase):
    """What the broker accepts at the edge of a format is there after a crash."""

    durable = True

    def setUp(self):
        super().setUp()
        self.done(201, "PUT", "/queues/%2F/q", {"durable": True})

    def crash_and_count(self):
        await_queue(self.broker, "q", "messages", 1)
        # The confirm of this message shows that all earlier changes are on disk.
        publish(self.broker, "q", "last")
        self.broker.kill()
        self.broker.start()
        # The reply may nest too deeply for the JSON parser.
        seen = self.done(200, "POST", "/queues/%2F/q/peek", {}).text
        self.assertEqual(2, seen.count('"position"'))

    def test_names_in_a_forged_x_death(self):
        self.done(201, "PUT", "/queues/%2F/dead", {"durable": True})
        publish(self.broker, "dead", "m", headers={
            "x-death": [{"queue": "q", "exchange": LONG, "routing-keys": [LONG]}]})
        self.done(200, "POST", "/queues/%2F/dead/move", {"all": True, "where_it_died": True})
        self.crash_and_count()

    def test_headers_that_are_larger_than_a_piece(self):
        publish(self.broker, "q", "m", headers={"large": "h" * 300_000})
        self.crash_and_count()

    def test_a_header_that_x_death_wraps_beyond_the_nesting_limit(self):
        self.addCleanup(sys.setrecursionlimit, sys.getrecursionlimit())
        sys.setrecursionlimit(10_000)
        deep = []
        for _ in range(1022):
            deep = [deep]
        with connect(self.broker) as connection:
            channel = connection.channel()
            channel.queue_bind("q", "amq.fanout")
            channel.queue_declare("work", durable=True, arguments=dead_lettering("k"))
            channel.basic_publish("", "work", b"m",
                                  pika.BasicProperties(delivery_mode=2, headers={"CC": deep}))
        self.crash_and_count()

    def test_the_largest_times_of_a_policy(self):
        largest = 2**63 - 1
        self.done(201, "PUT", "/policies/%2F/p", {"pattern": "", "definition": {
            "expires": largest, "message-ttl": largest, "consumer-timeout": largest}})
        publish(self.broker, "q", "m")
        self.crash_and_count()


@needs_own_broker
class StoredByVersion030(unittest.TestCase):
    """The data has an exchange, a binding, a policy and an argument of the queue "work" with the
    name LONG. The queue "dead" has the message "before", and then a dead letter with that key."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-long-names-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.release = released.Release("ca987cf")

    def check_stopped(self, broker):
        self.assertEqual(["an order"], bodies(broker, "orders"))
        ask(broker, "POST", "definitions", ask(broker, "GET", "definitions"))
        publish(broker, "work", "after")
        with connect(broker) as connection:
            channel = connection.channel()
            self.assertEqual(b"before", channel.basic_get("dead", auto_ack=True)[2])
            with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "406"):
                channel.basic_get("dead")
        await_queue(broker, "dead", "state", "damaged")

    def repair(self, data_dir):
        done = ctl(data_dir, "discard_damaged_messages", "--formatter", "json")
        self.assertEqual(0, done.returncode, done.stderr)
        self.assertEqual([{"vhost": "/", "name": "dead", "discarded": 1}], json.loads(done.stdout))

    def check_repaired(self, broker):
        after = take(broker, "dead", 1)[0]
        self.assertEqual(("after", LONGEST), (after["payload"], after["routing_key"]))
        ask(broker, "GET", "health/checks/storage")
        with self.assertRaisesRegex(urllib.error.HTTPError, "400"):
            publish(broker, "key", "m", exchange=LONG)
        ask(broker, "DELETE", f"exchanges/%2F/{LONG}")
        exported = json.dumps(ask(broker, "GET", "definitions"))
        self.assertEqual(2, exported.count(LONGEST))
        self.assertNotIn(LONG, exported)

    def test_a_malformed_message_stops_only_its_queue(self):
        broker = Broker(self.directory / "data", released.HTTP)
        self.addCleanup(broker.kill)
        self.release.unpack("long-names", broker.data_dir)
        self.check_stopped(broker.start())
        self.repair(broker.data_dir)
        broker.kill()
        self.check_repaired(broker.start())

    def test_on_every_replica(self):
        cluster = Cluster(self.directory, 3, hint=3, replicate=None)
        self.addCleanup(cluster.close)

        def leader(asked):
            name = ask(asked.broker, "GET", "queues/%2F/dead")["leader"]
            return next(node for node in cluster.nodes if name.startswith(f"{node.name}@"))

        for node in cluster.nodes:
            node.settings = list(released.HTTP)
        # The last node had stopped before the policy "self" made the malformed dead letter.
        self.release.unpack("long-names-cluster", self.directory)
        first, second, lagging = cluster.nodes
        cluster.start([first, second])
        first.await_ready(), second.await_ready()
        released.await_replicas(first, 2)
        ask(first.broker, "DELETE", "policies/%2F/self")
        self.check_stopped(leader(first).broker)

        # These messages push the malformed one out of the log, so the third node has to copy it.
        with connect(first.broker) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for _ in range(3):
                channel.basic_publish("", "dead", bytes(2_000_000), PERSISTENT)
        for node in (first, second):
            self.assertEqual(0, ctl(node.data, "reclaim_quorum_memory", "dead").returncode)
        cluster.start([lagging])
        lagging.await_ready().await_log("this node has the queues of shard")
        self.assertEqual(0, ctl(lagging.data, "backup", self.directory / "copy").returncode)
        copy = Broker(self.directory / "copy")
        self.addCleanup(copy.kill)
        self.repair(copy.start().data_dir)

        repaired = leader(first)
        self.repair(repaired.data)
        repaired.broker.kill()
        survivor = next(node for node in cluster.nodes if node is not repaired)
        released.await_replicas(survivor, 2)
        self.check_repaired(survivor.broker)
        self.assertEqual([], list(self.directory.glob("n*/data/set-aside-*")))


if __name__ == "__main__":
    unittest.main()
