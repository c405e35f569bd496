"""TTLs and delays when the system clock of a running broker is set."""

import os
import struct
import time
from pathlib import Path
from unittest import mock

import pika

import leveret_broker
from cluster_nodes import OperateCase, hang_up
from leveret_broker import BrokerCase, needs_own_broker
from polling import await_true
from released import clock_at

HOUR_S = 3600


@needs_own_broker
class ClockStep(BrokerCase):
    durable = True

    def new_broker(self):
        self.step_file = self.directory / "step"
        self.step_file.write_bytes(bytes(8))
        self.broker_env = {**clock_at(int(time.time()), self.directory),
                           "LEVERET_CLOCK_STEP": str(self.step_file)}
        return super().new_broker()

    def setUp(self):
        super().setUp()
        connection = pika.BlockingConnection(pika.URLParameters(self.url))
        self.addCleanup(hang_up, connection)
        self.channel = connection.channel()
        self.channel.confirm_delivery()

    def step(self, seconds):
        with open(self.step_file, "r+b") as file:
            file.write(struct.pack("=q", seconds))

    def count(self, queue):
        return self.channel.queue_declare(queue, passive=True).method.message_count

    def test_a_step_forward_expires_nothing_and_releases_no_delayed_message(self):
        half_an_hour_ms = HOUR_S * 500
        self.channel.queue_declare("q", arguments={"x-message-ttl": half_an_hour_ms})
        self.channel.exchange_declare("later", "x-delayed-message",
                                      arguments={"x-delayed-type": "fanout"})
        self.channel.queue_bind("q", "later")
        for step in (HOUR_S, 2 * HOUR_S):
            self.channel.basic_publish("", "q", b"expires")
            self.channel.basic_publish("later", "", b"delayed",
                                       pika.BasicProperties(headers={"x-delay": half_an_hour_ms}))
            self.step(step)
        self.channel.basic_publish("", "q", b"expires")
        self.assertEqual(3, self.count("q"))
        self.broker.await_log("the system clock was set forward by 3600 s")

    def test_a_step_forward_expires_nothing_after_a_restart(self):
        self.channel.queue_declare("q", durable=True, arguments={"x-message-ttl": HOUR_S * 500})
        self.channel.basic_publish("", "q", b"expires", pika.BasicProperties(delivery_mode=2))
        self.step(HOUR_S)
        self.broker.await_log("the system clock was set forward by 3600 s")
        for _ in range(2):
            self.assertEqual(0, self.broker.stop())
            with pika.BlockingConnection(pika.URLParameters(self.broker.start().url)) as connection:
                self.channel = connection.channel()
                self.assertEqual(1, self.count("q"))

    def test_a_step_back_does_not_stall_expiry(self):
        self.channel.queue_declare("dead")
        self.channel.queue_declare("q", arguments={
            "x-message-ttl": 1000, "x-dead-letter-exchange": "",
            "x-dead-letter-routing-key": "dead"})
        self.channel.basic_publish("", "q", b"before")
        self.step(-HOUR_S)
        self.channel.basic_publish("", "q", b"after")
        await_true(lambda: self.count("dead") == 2, self.broker.log_text)
        await_true(lambda: self.count("q") == 0
                   and "timestamps follow the system clock" in self.broker.log_text(),
                   self.broker.log_text)

    def test_timed_waits_do_not_follow_the_wall_clock(self):
        # Only the broker sees the step, so the kernel would end a wait by that clock at once.
        self.step(-1000 * HOUR_S)
        self.channel.queue_declare("q", durable=True)
        checker, = (task for task in Path(f"/proc/{self.broker.process.pid}/task").iterdir()
                    if (task / "comm").read_text() == "store checker\n")

        def ticks():
            return sum(map(int, (checker / "stat").read_text().rpartition(")")[2].split()[11:13]))
        before = ticks()
        time.sleep(0.5)
        self.assertLess(ticks() - before, 5)


@needs_own_broker
class ClockSkew(OperateCase):
    def test_members_warn_about_each_others_clocks(self):
        cluster = self.cluster()
        right, _, wrong = cluster.nodes
        self.assertEqual(0, wrong.stop())
        with mock.patch.dict(os.environ, clock_at(int(time.time()) + HOUR_S, self.directory)):
            cluster.start([wrong])
        right.await_log("s ahead of this node's")
        self.assertIn(f"the clock of {self.name(wrong)} is about", right.log())
        wrong.await_log("s behind this node's")


if __name__ == "__main__":
    leveret_broker.main()
