"""A broker that is the only member of its cluster can be standalone again."""

import os
import re
import subprocess
import unittest

import pika

from leveret_broker import Broker, BrokerCase, main, needs_own_broker

COOKIE = {"RABBITMQ_ERLANG_COOKIE": "secret"}
MEMBER = ["cluster.listener=127.0.0.1:0", "cluster.secret=secret"]
QUEUES = {"classic": {}, "quorum": {"x-queue-type": "quorum"}, "stream": {"x-queue-type": "stream"}}


@needs_own_broker
class StandaloneAgain(BrokerCase):
    durable = True
    settings = MEMBER

    def channel(self):
        return pika.BlockingConnection(pika.URLParameters(self.broker.url)).channel()

    def publish(self, body):
        channel = self.channel()
        channel.confirm_delivery()
        for queue, arguments in QUEUES.items():
            channel.queue_declare(queue, durable=True, arguments=arguments)
            channel.basic_publish("", queue, body, pika.BasicProperties(delivery_mode=2))
        return channel

    def crash_and_start(self, settings):
        self.broker.kill()
        self.broker.settings = settings
        self.broker.start()

    def assert_queues_hold(self, bodies):
        for queue in QUEUES:
            channel = self.channel()
            channel.basic_qos(prefetch_count=10)
            offset = {"x-stream-offset": "first"} if queue == "stream" else {}
            messages = channel.consume(queue, arguments=offset)
            self.assertEqual(bodies, [next(messages)[2] for _ in bodies])

    def test_all_that_was_confirmed_survives_each_change(self):
        self.publish(b"1").exchange_declare("last", durable=True)
        self.crash_and_start([])
        self.assertFalse((self.broker.data_dir / "cluster").exists())
        self.channel().exchange_declare("last", passive=True)
        self.publish(b"2")
        self.crash_and_start(MEMBER)
        self.publish(b"3").queue_declare("last", durable=True)
        self.crash_and_start(["cluster.secret=secret", "cluster.listener=none", "cluster_name=new"])
        self.channel().queue_declare("last", passive=True)
        self.publish(b"4")
        self.crash_and_start([])
        self.assert_queues_hold([b"1", b"2", b"3", b"4"])

    def test_its_cluster_name_can_change(self):
        self.publish(b"1")
        self.crash_and_start([*MEMBER, "cluster_name=shop"])
        self.assert_queues_hold([b"1"])

    def test_a_name_that_leaves_no_room_for_the_peer_port_is_an_error(self):
        self.publish(b"1")
        long_name = "node_name=rabbit@" + "n" * 246
        with self.assertRaisesRegex(RuntimeError, "node_name: .* 255 bytes"):
            self.crash_and_start([*MEMBER, long_name])
        self.broker.settings = [long_name]
        self.broker.start()
        self.assert_queues_hold([b"1"])

    def test_a_second_process_does_not_convert_the_data_of_a_running_one(self):
        second = Broker(self.broker.data_dir)
        self.assertRaises(RuntimeError, second.start)
        self.assertTrue((self.broker.data_dir / "cluster").exists())
        self.assertFalse((self.broker.data_dir / "recover").exists())


@needs_own_broker
@unittest.skipUnless(os.geteuid() == 0, "the default peer port needs a network namespace")
class PeerPort(BrokerCase):
    def peer_address(self, folder, *settings):
        broker = Broker(self.directory / folder, settings, COOKIE, prefix=[
            "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"])
        self.addCleanup(self.end_broker, broker)
        broker.start()
        sockets = subprocess.run(
            ["nsenter", f"--net=/proc/{broker.process.pid}/ns/net", "ss", "-Hltn"],
            check=True, capture_output=True, text=True).stdout
        return re.search(r"(\S+):25672", sockets)[1]

    def test_it_is_on_loopback_only_if_all_other_listeners_are(self):
        self.assertEqual("127.0.0.1", self.peer_address("closed"))
        self.assertIn(
            self.peer_address("open", "management.tcp.ip=0.0.0.0", "management.tcp.port=0"),
            ("*", "0.0.0.0", "[::]"))


if __name__ == "__main__":
    main()
