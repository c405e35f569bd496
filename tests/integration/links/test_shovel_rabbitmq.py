"""Leveret's shovels with RabbitMQ as source and as destination.

RABBITMQ_BIN names the directory of RabbitMQ's scripts. `./dev soak shovel` sets it.
"""

import os
import sys
import time
import unittest
from pathlib import Path

import pika

import leveret_broker
from shovel_case import ShovelCase, bodies, numbered, publish, receive

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "conformance"))
import brokers  # noqa: E402

SCRIPTS = os.environ.get("RABBITMQ_BIN")


@unittest.skipUnless(SCRIPTS, "RABBITMQ_BIN does not name a RabbitMQ")
class WithRabbitMq(ShovelCase):
    durable = True

    @classmethod
    def setUpClass(cls):
        cls.rabbit = brokers.RabbitMq(
            Path(SCRIPTS), advanced="[{rabbit, [{channel_tick_interval, 200}]}].").start()
        cls.addClassCleanup(cls.rabbit.stop)
        cls.uri = "amqp://guest:guest@%s:%d" % cls.rabbit.address

    def setUp(self):
        super().setUp()
        connection = pika.BlockingConnection(pika.URLParameters(self.uri + "?heartbeat=0"))
        self.addCleanup(self.close, connection)
        self.there = connection.channel()
        self.there.confirm_delivery()
        self.declare("in", "out")

    def declare_there(self, **arguments):
        self.there.queue_declare(self.name, durable=True, arguments=arguments)

    def test_leveret_pushes_and_pulls(self):
        messages = [*numbered(0, 500), "", "x" * 300_000]
        publish(self.channel, "in", messages)
        self.shovel("push", dest_uri=self.uri, dest_queue=self.name, dest_add_forward_headers=True,
                    dest_queue_args={"x-queue-type": "quorum"})
        self.await_running("push")
        self.shovel("pull", src_uri=self.uri, src_queue=self.name)
        self.assertEqual(messages, bodies(self.channel, "out", 502))

    def test_a_missing_unbound_or_full_destination_loses_nothing(self):
        publish(self.channel, "in", numbered(0, 5))
        self.shovel(dest_uri=self.uri, dest_queue=None, dest_exchange=self.name)
        self.await_error("no exchange")
        self.there.exchange_declare(self.name, "fanout")
        self.await_error("unroutable")
        self.declare_there(**{"x-max-length": 2, "x-overflow": "reject-publish"})
        self.there.queue_bind(self.name, self.name)
        self.await_error("queue is full")
        self.assertEqual(numbered(0, 5), bodies(self.there, self.name, 5))

    def test_waiting_cancels_the_consumer_of_a_quorum_queue(self):
        """RabbitMQ counts a cancelled consumer while it has messages, so the backlog shows it."""
        self.declare("full", max_length=0, overflow="reject-publish")
        self.declare_there(**{"x-queue-type": "quorum"})
        self.shovel(src_uri=self.uri, src_queue=self.name, dest_queue="full", src_prefetch_count=0)

        def has_backlog():
            publish(self.there, self.name, ["x"])
            return self.there.queue_declare(self.name, passive=True).method.message_count > 20

        self.await_running()
        self.wait(lambda: has_backlog() and self.status()["pending"] < 500)

    def test_a_stream_continues_at_its_offset(self):
        self.declare_there(**{"x-queue-type": "stream"})
        publish(self.there, self.name, numbered(0, 5))
        self.shovel(src_uri=self.uri, src_queue=self.name,
                    src_consumer_args={"x-stream-offset": "first"})
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))
        self.wait(lambda: self.status().get("forwarded") == 5)
        self.broker.stop()
        publish(self.there, self.name, numbered(5, 10))
        self.broker.start()
        self.open_channel()
        self.assertEqual(numbered(5, 10), bodies(self.channel, "out", 5))

    def test_a_stream_with_gaps_and_a_late_count_is_copied_whole(self):
        self.declare_there(**{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 5000})
        messages = [body.ljust(1000) for body in numbered(0, 60)]
        publish(self.there, self.name, messages)
        self.shovel(src_uri=self.uri, src_queue=self.name, src_delete_after="queue-length",
                    src_consumer_args={"x-stream-offset": "first"})
        self.wait(lambda: self.get("/parameters/shovel") == [])
        self.assertEqual(60, self.ready("out"))

    def test_a_stream_that_is_replaced_is_read_from_its_start(self):
        keys = {"src_uri": self.uri, "src_queue": self.name,
                "src_consumer_args": {"x-stream-offset": "first"}}
        for messages in (numbered(0, 5), numbered(10, 18), numbered(20, 22)):
            self.declare_there(**{"x-queue-type": "stream"})
            publish(self.there, self.name, messages)
            self.shovel(**keys)
            self.assertEqual(messages, bodies(self.channel, "out", len(messages)))
            self.wait(lambda: self.status()["forwarded"] == len(messages))
            self.shovel(**keys, dest_uri="amqp://127.0.0.1:1")
            self.await_error("refused")
            self.there.queue_delete(self.name)

    def test_a_wait_beyond_the_consumer_timeout_costs_at_most_one_delivery(self):
        self.declare_there(**{"x-queue-type": "quorum", "x-delivery-limit": 1,
                              "x-consumer-timeout": 300})
        self.channel.queue_delete("out")
        self.declare("out", max_length=0, overflow="reject-publish")
        publish(self.there, self.name, numbered(0, 5))
        self.shovel(src_uri=self.uri, src_queue=self.name)
        self.await_error("queue is full")
        self.wait(lambda: self.status()["pending"] == 1)
        time.sleep(2)
        self.channel.queue_delete("out")
        self.wait(lambda: self.status()["forwarded"] == 5)
        self.assertEqual(numbered(0, 5), sorted(bodies(self.channel, "out", self.ready("out"))))

    def test_waiting_deletes_no_auto_delete_source(self):
        self.there.queue_declare(self.name, durable=True, auto_delete=True)
        publish(self.there, self.name, numbered(0, 5))
        self.shovel(src_uri=self.uri, src_queue=self.name, src_prefetch_count=1, dest_queue=None,
                    dest_exchange="amq.fanout", dest_unroutable="keep")
        self.await_error("unroutable")
        time.sleep(1)
        self.channel.queue_bind("out", "amq.fanout")
        self.assertEqual(numbered(0, 5), bodies(self.channel, "out", 5))

    def test_an_idle_shovel_from_a_queue_survives_a_restart(self):
        for kind in ("classic", "quorum"):
            queue = f"{self.name}-{kind}"
            self.there.queue_declare(queue, durable=True, arguments={"x-queue-type": kind})
            self.shovel(kind, src_uri=self.uri, src_queue=queue)
            self.await_running(kind)
            self.done(204, "DELETE", f"/shovels/vhost/%2F/{kind}/restart")
            self.await_running(kind)
            publish(self.there, queue, [kind])
            self.assertEqual([kind], bodies(self.channel, "out", 1))
            self.assertNotIn("last_error", self.status(kind))

    def test_an_exchange_as_source_and_a_limit(self):
        self.shovel(src_uri=self.uri, src_queue=None, src_exchange="amq.topic",
                    src_exchange_key="#", src_delete_after=2)
        self.await_running()
        for key in "abc":
            self.there.basic_publish("amq.topic", key, key)
        self.assertEqual([b"a", b"b"], [body for _, _, body in receive(self.channel, "out", 2)])
        self.wait(lambda: self.get("/parameters/shovel") == [])


if __name__ == "__main__":
    leveret_broker.main()
