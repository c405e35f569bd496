"""Queues with x-message-deduplication, through pika, STOMP, links, a backup and an upgrade."""

import json
import subprocess
import unittest
import urllib.request

import pika
from pika.frame import Body, Header, Method
from pika.spec import Basic, Queue

import leveret_broker
import link_peers
import released
from cluster_nodes import OperateCase, connect, hang_up
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from polling import eventually
from raw_amqp import RawConnection, method
from stomp_case import StompCase

CACHING = {"x-message-deduplication": True, "x-cache-size": 100}


def publish(channel, *ids):
    for one in ids:
        channel.basic_publish("", "q", one, pika.BasicProperties(
            delivery_mode=2, headers={"x-deduplication-header": one}))


def take_all(channel):
    bodies = []
    while (body := channel.basic_get("q", auto_ack=True)[2]) is not None:
        bodies.append(body.decode())
    return bodies


def confirming(case, connection):
    case.addCleanup(hang_up, connection)
    channel = connection.channel()
    channel.confirm_delivery()
    return channel


@needs_own_broker
class OneNode(BrokerCase):
    durable = True
    settings = ("prometheus.tcp.port=0", "prometheus.tcp.ip=127.0.0.1")

    def channel(self, broker=None):
        url = (broker or self.broker).url
        return confirming(self, pika.BlockingConnection(pika.URLParameters(url)))

    def ctl(self, *words):
        subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, *words], check=True,
                       capture_output=True)

    def test_the_ids_of_a_policy_survive_a_kill_and_are_in_a_backup(self):
        self.ctl("set_policy", "once", "^q$", '{"message-deduplication": true, "cache-size": 9}')
        channel = self.channel()
        channel.queue_declare("q", durable=True)
        publish(channel, "a", "b", "a")
        url = f"http://127.0.0.1:{self.broker.ports['prometheus']}/metrics"
        with urllib.request.urlopen(url) as reply:
            self.assertIn(b"\nrabbitmq_global_messages_deduplicated_total 1\n", reply.read())
        self.ctl("backup", self.directory / "backup")
        self.broker.kill()
        copy = Broker(self.directory / "backup")
        self.addCleanup(self.end_broker, copy)
        for broker in (self.broker, copy):
            channel = self.channel(broker.start())
            publish(channel, "b", "c")
            self.assertEqual(["a", "b", "c"], take_all(channel))

    def test_the_ids_of_a_cache_size_end_with_that_setting(self):
        def set_cache(keys):
            self.ctl("set_policy", "p", "^q$", json.dumps({"message-deduplication": True} | keys))

        channel = self.channel()
        channel.queue_declare("q", durable=True)
        for job, later in (("a", {}), ("b", {"cache-ttl": 1})):
            for keys in ({"cache-size": 9}, later):
                set_cache(keys)
                publish(channel, job)
                self.assertEqual([job], take_all(channel), keys)

    def test_a_transient_message_suppresses_no_persistent_one(self):
        channel = self.channel()
        channel.queue_declare("q", durable=True, arguments=CACHING)
        for mode in (1, 1, 2, 2, 1):
            channel.basic_publish("", "q", str(mode), pika.BasicProperties(
                delivery_mode=mode, headers={"x-deduplication-header": "a"}))
        self.assertEqual(["1", "2"], take_all(channel))

    def test_an_ack_that_waits_in_another_channel_frees_the_id(self):
        channel = self.channel()
        channel.queue_declare("q", durable=True, arguments={"x-message-deduplication": True})
        publish(channel, "a")
        worker = RawConnection(self.broker.host_port)
        worker.send(method(2, 20, 10, b"\0"))
        worker.expect(20, 11)
        worker.consume("q")
        job = worker.read_delivery()
        worker.cancel()
        same_id = pika.BasicProperties(delivery_mode=2, headers={"x-deduplication-header": "a"})
        # The ack waits until the declaration is on disk.
        worker.send(b"".join(one.marshal() for one in (
            Method(1, Queue.Declare(queue="results", durable=True)), Method(1, Basic.Ack(job.tag)),
            Method(2, Basic.Publish(routing_key="q")), Header(2, 4, same_id), Body(2, b"next"))))
        worker.close()
        self.assertEqual(["next"], take_all(channel))

    def test_a_move_passes_the_filter(self):
        channel = self.channel()
        channel.queue_declare("q", durable=True)
        channel.queue_declare("target", durable=True, arguments=CACHING)
        publish(channel, "a", "a")
        self.ctl("move_messages", "q", "target")
        self.assertEqual([0, 2], [link_peers.depth(channel, name) for name in ("q", "target")])

    def test_an_argument_that_would_have_no_effect_is_refused(self):
        flag = "x-message-deduplication"
        for _ in range(2):
            self.channel().queue_declare("right", durable=True, arguments=CACHING)
        self.channel().queue_declare("old", durable=True)
        for queue, arguments in (
                ("text", {flag: "true"}), ("size", {flag: True, "x-cache-size": 0}),
                ("off", {"x-cache-ttl": 5}), ("bare", {flag[2:]: True}),
                ("log", {flag: True, "x-queue-type": "stream"}), ("old", {flag: True}),
                ("right", {flag: True, "x-cache-size": 1})):
            with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "406", msg=queue):
                self.channel().queue_declare(queue, durable=True, arguments=arguments)
        for exchange in ("x", "amq.direct"):
            with self.assertRaises(pika.exceptions.ChannelClosedByBroker):
                self.channel().exchange_declare(exchange, durable=True, arguments={flag: True})
        with self.assertRaises((AssertionError, subprocess.CalledProcessError)):
            self.ctl("set_policy", "p", "^x$", '{"message-deduplication": true}', "--apply-to",
                     "exchanges")
        self.ctl("set_policy", "p", "^old$", '{"message-deduplication": true}')
        self.channel().queue_declare("old", durable=True, arguments={flag: True})

    def test_a_queue_that_version_0_3_0_declared_with_invalid_arguments_opens(self):
        broker = Broker(self.directory / "old")
        self.addCleanup(self.end_broker, broker)
        released.Release("ca987cf").unpack("invalid-arguments", broker.data_dir)
        channel = self.channel(broker.start())
        doctor = subprocess.run([LEVERET, "doctor", "--data-dir", broker.data_dir],
                                capture_output=True, text=True, check=False)
        self.assertIn("problem  queue 'q' stays, but declaring", doctor.stdout)
        publish(channel, "new", "new")
        self.assertEqual(["old", "old", "new"], take_all(channel))


@needs_own_broker
class Stomp(StompCase):
    def test_a_transaction_replaces_a_job_under_its_id(self):
        channel = self.connect().channel()
        channel.queue_declare("q", durable=True, arguments={"x-message-deduplication": True})
        publish(channel, "job")
        client = self.client()
        client.send("SUBSCRIBE", {"destination": "/amq/queue/q", "id": "s", "ack": "client"})
        ack = client.read().headers["ack"]
        job = {"destination": "/amq/queue/q", "persistent": "true", "transaction": "t",
               "x-deduplication-header": "job"}
        client.send("BEGIN", {"transaction": "t"})
        client.send("ACK", {"id": ack, "transaction": "t"})
        client.send("SEND", job, b"next")
        client.send("SEND", job, b"duplicate")
        client.send("COMMIT", {"transaction": "t"})
        client.send("SEND", {"destination": "/amq/queue/q"}, b"end")
        self.assertEqual([b"next", b"end"], [client.read().body for _ in range(2)])


@needs_own_broker
class Links(unittest.TestCase):
    IDS = [str(number) for number in range(20)]

    def site(self, peer):
        channel = peer.channel()
        channel.queue_declare("q", durable=True, arguments=CACHING)
        return channel

    def await_depths(self, channels, depths):
        eventually(lambda: [link_peers.depth(one) for one in channels],
                   lambda found: found == depths)

    def test_shovels_take_messages_to_another_broker_and_back_unchanged(self):
        here, there = link_peers.Leveret(self, "here"), link_peers.Leveret(self, "there")
        channels = [self.site(here), self.site(there)]
        publish(channels[0], *self.IDS)
        count = len(self.IDS)
        # The messages return to the first queue through a remote end, and then through a local one.
        for number, (owner, source, destination, depths) in enumerate([
                (here, "amqp://", there.uri, [0, count]), (there, "amqp://", here.uri, [count, 0]),
                (here, "amqp://", there.uri, [0, count]),
                (here, there.uri, "amqp://", [count, 0])]):
            owner.set("shovel", f"s{number}", {
                "src-uri": source, "src-queue": "q", "dest-uri": destination, "dest-queue": "q",
                "src-delete-after": count})
            self.await_depths(channels, depths)
            eventually(lambda: not owner.do("GET", "/parameters/shovel"))
        publish(channels[0], *self.IDS)
        self.assertEqual(count, link_peers.depth(channels[0]))
        self.assertEqual([{"x-deduplication-header": one} for one in self.IDS],
                         [one.headers for _, one, _ in link_peers.receive(channels[0], count)])

    def test_federated_queues_bring_messages_back(self):
        home = link_peers.Leveret(self, "home")
        away = home.new_vhost("away")
        channels = [self.site(home), self.site(away)]
        home.federate(away, "queues")
        away.federate(home, "queues")
        publish(channels[0], *self.IDS)
        crashing = away.channel()
        deliveries = crashing.consume("q")
        for _ in self.IDS:
            next(deliveries)
        crashing.connection.close()
        got = link_peers.bodies(link_peers.receive(channels[0], len(self.IDS)))
        self.assertEqual(self.IDS, [body.decode() for body in got])


@needs_own_broker
class ThreeNodes(OperateCase):
    settings = ("journal.size=4194304",)

    def test_the_next_leader_knows_the_ids(self):
        cluster = self.cluster(replicate=None)
        cluster.await_streams()
        first = cluster.nodes[0]
        confirming(self, connect(first)).queue_declare("q", durable=True, arguments=CACHING)
        leader = self.queue_leader(cluster, "q")
        channel = confirming(self, connect(self.others(cluster, leader)[0]))
        publish(channel, "a", "b", "a")
        leader.broker.kill()
        channel = confirming(self, connect(self.others(cluster, leader)[1]))
        publish(channel, "b", "c")
        self.assertEqual(["a", "b", "c"], take_all(channel))


if __name__ == "__main__":
    leveret_broker.main()
