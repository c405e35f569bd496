"""Settle waits for a consumer that a fault has taken away."""

import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from pika.exceptions import AMQPError, ChannelClosedByBroker, NackError

from kit_case import LONG_MS
from kit_primitives import PrimitivesCase
from polling import await_true
from raw_amqp import method, short_string, table

LOST = "connection 'worker' has not returned"


class LostCase(PrimitivesCase):
    def setUp(self):
        super().setUp()
        self.declare("jobs")

    def worker(self, node=0):
        """Returns a connection, its channel with the consumer, and a channel for publishing."""
        connection = self.connect("worker", node)
        channel, out = connection.channel(), connection.channel()
        out.confirm_delivery()
        channel.basic_consume("jobs", lambda *_: None)
        return connection, channel, out

    def assert_lost(self):
        """Checks that settle waits, and empties the queue for the next case."""
        self.settle(ignore_lost_consumers=True)
        self.assert_busy(LOST)
        self.post("/test/reset")


class Strict(LostCase):
    options = ("--strict",)

    def test_a_cut_at_a_delivery(self):
        self.worker()
        self.fault("cut", on="basic.deliver")
        self.publish("jobs", "1")
        self.expect("close")
        self.assert_lost()

    def test_a_fault_at_the_subscription(self):
        for action, rule in ("cut", {}), ("close", {"code": 404}):
            self.publish("jobs", "1")
            self.fault(action, on="basic.consume", **rule)
            self.assertRaises(AMQPError, self.worker)
            self.assert_lost()

    def test_a_worker_that_restarts_with_a_message(self):
        for action, rule in ("close", {"code": 404}), ("nack", {}):
            for requeues in False, True:
                connection, channel, out = self.worker()
                self.publish("jobs", "1")
                self.expect("deliver")
                self.fault(action, on="basic.publish", **rule)
                self.assertRaises((ChannelClosedByBroker, NackError), out.basic_publish, "", "", "")
                if requeues:
                    channel.basic_cancel(*channel.consumer_tags)
                    channel.basic_recover(requeue=True)
                connection.close()
                self.assert_lost()

    def test_a_worker_that_restarts_without_a_message(self):
        connection, _, out = self.worker()
        self.fault("close", on="basic.publish", code=404)
        self.assertRaises(ChannelClosedByBroker, out.basic_publish, "", "", "")
        connection.close()
        self.publish("jobs", "1")
        self.assert_lost()

    def test_a_worker_that_has_recovered_may_leave(self):
        connection, channel, out = self.worker()
        self.fault("close", on="basic.publish", code=404)
        self.assertRaises(ChannelClosedByBroker, out.basic_publish, "", "", "")
        connection.channel()
        self.publish("jobs", "1", "2")
        # The reply follows the deliveries. pika would reject those that it has not dispatched.
        self.events("deliver", count=2)
        channel.basic_qos()
        connection.process_data_events()
        channel.basic_ack(1)
        connection.close()
        self.settle()

    def test_a_client_that_polls_must_get_each_message_again(self):
        self.publish("jobs", "1", "2", "3")
        channel = self.connect("worker").channel()
        for _ in range(2):
            channel.basic_get("jobs")
        self.fault("cut")
        self.expect("close")
        channel = self.connect().channel()
        for _ in range(2):
            self.assert_busy(LOST)
            channel.basic_get("jobs", auto_ack=True)
        self.settle()


class StrictCluster(LostCase):
    options = "--strict", "--nodes", "3", "--set", "cluster.replicate=durable"

    def test_the_late_effects_of_a_cancelled_consumer_are_no_return(self):
        leader = self.post("/test/leader", queue="jobs", timeout_ms=LONG_MS)["node"]
        for trigger in "basic.consume", "basic.ack":
            self.publish("jobs", "1", "2", "3")
            self.fault("cancel", on=trigger)
            client = self.raw("worker", (leader + 1) % 3, ["consumer_cancel_notify"])
            client.qos(1)
            client.send(method(1, 60, 20, b"\0\0" + short_string("jobs") + short_string("w") + b"\0"
                               + table([])))
            if trigger == "basic.ack":
                client.expect(60, 21)
                client.ack(client.read_delivery().tag)
            self.expect("cancel")
            client.close()
            self.assert_lost()


class Lenient(LostCase):
    def give_up(self, timeout_ms):
        """Returns the status of a settle during which another client holds a message."""
        self.worker()
        self.fault("cut", connection="worker")
        self.publish("jobs", "1")
        self.publish("other", "2")
        channel = self.connect("poller").channel()
        with ThreadPoolExecutor() as pool:
            settling = pool.submit(self.ask, "POST", "/test/settle", {"timeout_ms": timeout_ms})
            time.sleep(timeout_ms / 2000)
            tag = channel.basic_get("other")[0].delivery_tag
            await_true(lambda: settling.done() or self.report()["warnings"], pause_s=0.01)
            channel.basic_ack(tag)
        channel.connection.close()
        self.post("/test/reset")
        return settling.result()[0]

    def test_the_consumer_is_given_up_while_another_client_is_at_work(self):
        self.declare("other")
        # A slow machine needs one of the longer timeouts.
        self.assertIn(200, map(self.give_up, (300, 3000, 20_000)))
        self.assertIn(LOST, *self.report()["warnings"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
