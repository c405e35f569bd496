"""The test kit never lets a test pass wrongly: strict profiles, refusals and typos."""

import subprocess
import unittest

from pika.exceptions import ChannelClosedByBroker

from kit_case import LONG_MS, PERSISTENT, KitCase
from kit_primitives import PrimitivesCase
from leveret_broker import LEVERET
from polling import await_true

BACKOFF = {"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000}


class ProfileCase(PrimitivesCase):
    def setUp(self):
        KitCase.setUp(self)

    def messages(self, queue):
        reply = self.post("/test/messages", queue=queue, timeout_ms=LONG_MS)
        return [message["body"] for message in reply["messages"]]

    def requeue_one(self, queue):
        channel = self.channel()
        channel.queue_declare(queue, durable=True, arguments=BACKOFF)
        channel.basic_publish("", queue, "1")
        channel.basic_nack(channel.basic_get(queue)[0].delivery_tag)
        return self.messages(queue)


class Strict(ProfileCase):
    def test_only_the_features_of_rabbitmq_and_its_plugins_exist(self):
        self.start("--like", "4.2", "--strict", "--plugins", "rabbitmq_consistent_hash_exchange")
        self.assertEqual(["1"], self.requeue_one("jobs"))
        self.channel().exchange_declare("hash", "x-consistent-hash")
        self.channel().exchange_declare("local", "x-local-random")
        with self.assertRaisesRegex(ChannelClosedByBroker, "unknown exchange type"):
            self.channel().exchange_declare("later", "x-delayed-message",
                                            arguments={"x-delayed-type": "direct"})
        with self.assertRaisesRegex(ChannelClosedByBroker, "NOT_FOUND"):
            self.channel().queue_bind("jobs", "amq.rabbitmq.event", "#")
        self.assertEqual([], self.report()["warnings"])

    def test_a_classic_queue_goes_down_with_its_node(self):
        self.start("--like", "4.2", "--strict", "--nodes", "3")
        self.declare("classic")
        self.declare("quorum", queue_type="quorum")
        self.publish("quorum", "kept")
        owner = self.post("/test/leader", queue="classic", timeout_ms=LONG_MS)["node"]
        channel = self.connect(node=(owner + 1) % 3).channel()
        self.change(owner, "crash")
        self.assertEqual(["kept"], self.messages("quorum"))
        self.settle()
        self.assertIn("timeout", self.refusal("/test/messages", queue="classic", timeout_ms=10))
        channel.basic_publish("", "classic", "lost")
        self.assert_has(self.expect("drop"), queue="classic", reason="unavailable", body="lost")

    def test_one_advance_brings_a_link_back_and_settles(self):
        self.start("--strict", "--plugins", "rabbitmq_shovel")
        self.declare("jobs")
        self.declare("done")
        self.ask("PUT", "/api/parameters/shovel/%2F/s", {"value": {
            "src-uri": "amqp://", "src-queue": "jobs", "dest-uri": "amqp://", "dest-queue": "done",
            "reconnect-delay": 3600}})
        self.post("/test/consumers", queue="jobs", timeout_ms=LONG_MS)
        for count in range(1, 6):
            self.fault("lose_ack")
            self.publish("jobs", "1")
            self.advance(3_600_000, settle=True)
            self.assertEqual(2 * count, len(self.messages("done")))

    def test_a_mistyped_key_in_a_definitions_file_prevents_the_start(self):
        file = self.directory / "queues.json"
        file.write_text('{"queues": [{"vhost": "/", "name": "jobs", "argumnets": {}},]}')
        for words in ["--definitions", file], ["--set", f"load_definitions={self.directory}"]:
            done = subprocess.run([LEVERET, "test", *words, "--", "true"], text=True,
                                  capture_output=True)
            self.assertEqual(78, done.returncode)
            self.assertRegex(done.stderr, "queues.json: .*did you mean 'arguments'")

    def test_the_source_of_a_waiting_link_does_not_expire(self):
        self.start()
        channel = self.channel()
        channel.confirm_delivery()
        channel.queue_declare("jobs", durable=True, arguments={"x-expires": 3_600_000})
        channel.queue_declare("done", durable=True, arguments={
            "x-max-length": 0, "x-overflow": "reject-publish"})
        for body in "123":
            channel.basic_publish("", "jobs", body)
        self.ask("PUT", "/api/parameters/shovel/%2F/s", {"value": {
            "src-uri": "amqp://", "src-queue": "jobs", "dest-uri": "amqp://", "dest-queue": "done",
            "src-prefetch-count": 1}})

        def counts():
            reply = channel.queue_declare("jobs", passive=True).method
            return reply.message_count, reply.consumer_count

        await_true(lambda: counts() == (2, 0), lambda: str(counts()))
        self.advance(36_000_000)
        self.assertEqual((2, 0), counts())


class Lenient(ProfileCase):
    def test_a_feature_works_and_warns_once(self):
        self.start("--like", "4.2", "--nodes", "3", stderr=subprocess.PIPE)
        self.assertEqual([], self.requeue_one("jobs") + self.requeue_one("mails"))
        self.change(self.post("/test/leader", queue="jobs", timeout_ms=LONG_MS)["node"], "crash")
        self.process.terminate()
        retry, failover = self.process.stderr.read().decode().splitlines()
        self.assertIn("warning: RabbitMQ 4.2 does not have delayed retry", retry)
        self.assertIn("failover of classic queues", failover)

    def test_leveret_has_no_warning(self):
        self.start("--like", "leveret")
        self.assertEqual([], self.requeue_one("jobs"))
        self.assertEqual([], self.report()["warnings"])

    def test_a_refusal_without_a_confirm_is_recorded(self):
        self.start()
        self.declare("jobs", max_length=1, overflow="reject-publish")
        channel = self.connect().channel()
        for body in "12":
            channel.basic_publish("", "jobs", body)
        self.assert_has(self.expect("drop"), queue="jobs", reason="maxlen", refused=True, body="2")

    def test_a_look_continues_the_turns_of_quorum_priorities(self):
        self.start("--like", "4.2")
        self.declare("jobs", queue_type="quorum")
        for body, priority in enumerate([0, 0, 9, 9, 9, 9, 9]):
            self.publish("jobs", str(body), priority=priority)
        channel = self.channel()
        left = self.messages("jobs")
        while left:
            self.assertEqual(left.pop(0).encode(), channel.basic_get("jobs", auto_ack=True)[2])
            self.assertEqual(left, self.messages("jobs"))

    def test_a_long_queue_is_browsed_after_a_restart(self):
        self.start()
        self.declare("jobs")
        channel = self.connect().channel()
        channel.tx_select()
        for number in range(1500):
            channel.basic_publish("", "jobs", str(number), PERSISTENT)
        channel.tx_commit()
        self.change(0, "stop")
        self.assertIn("unavailable", self.refusal("/test/messages", queue="jobs"))
        self.change(0, "start")
        messages = self.post("/test/messages", queue="jobs", count=1200)["messages"]
        self.assertEqual(list(range(1200)), [int(message["body"]) for message in messages])


if __name__ == "__main__":
    unittest.main(verbosity=2)
