"""The test kit's fault rules, as clients see them."""

import select
import struct
import unittest

import kombu
from pika.exceptions import (AMQPConnectionError, ChannelClosedByBroker, ConnectionClosedByBroker,
                             NackError)

from kit_primitives import PrimitivesCase
from raw_amqp import method, publish_bytes, short_string, table


class Faults(PrimitivesCase):
    def setUp(self):
        super().setUp()
        self.declare("q")

    def assert_quiet(self, connection):
        """The broker has handled all input when it answers a call, so no wait is needed."""
        self.events()
        self.assertEqual([], select.select([connection.socket], [], [], 0)[0])

    def assert_reset(self, connection):
        with self.assertRaises(ConnectionResetError):
            connection.read_frame()

    def test_nacks_follow_filter_skip_and_times(self):
        self.fault("nack", queue="q", connection="shop", skip=1, times=2)
        self.fault("nack", routing_key="q", connection="shop", skip=4, store=True)
        self.fault("nack", exchange="other")
        other = self.channel()
        channel = self.connect("shop").channel()
        channel.confirm_delivery()
        nacked = []
        for body in "123456":
            other.basic_publish("", "q", "other")
            channel.basic_publish("", "nowhere", "lost")
            try:
                channel.basic_publish("", "q", body)
            except NackError:
                nacked.append(body)
        self.assertEqual(list("235"), nacked)
        self.assertEqual(nacked, self.bodies("nack"))
        self.assertEqual(list("1456"), self.bodies("publish", connection="shop", queue="q"))
        rules = self.ask("GET", "/test/faults")[1]
        self.assertEqual([2, 1, 0], [rule["fired"] for rule in rules["faults"]])
        self.assertRegex(self.report()["text"], 'never fired:\n  rule 3: .*exchange="other"')
        self.assertEqual(404, self.ask("DELETE", "/test/faults/4")[0])

    def test_a_lost_confirm_is_exact_in_a_burst(self):
        self.fault("lose_confirm", skip=1)
        sender = self.raw()
        sender.confirm_select()
        sender.send(b"".join(publish_bytes("", "q", body) for body in (b"1", b"2", b"3")))
        self.assertEqual(1, struct.unpack_from(">Q", sender.expect(60, 80))[0])
        self.assert_reset(sender)
        self.assertEqual({"q": 2}, self.ready())
        self.assert_has(self.expect("close"), by="network", code=0)

    def test_kombu_repeats_a_publish_whose_confirm_is_lost(self):
        self.fault("lose_confirm")
        with kombu.Connection(self.url(), transport_options={"confirm_publish": True}) as link:
            link.Producer().publish("1", routing_key="q", retry=True,
                                    retry_policy={"interval_start": 0, "max_retries": 3})
        self.assertEqual(["1", "1"], self.bodies("publish"))

    def test_lost_acks_and_deliveries_come_again(self):
        self.publish("q", *"1234")
        self.fault("lose_ack", queue="q", skip=2)
        first = self.raw()
        first.consume("q")
        first.ack([first.read_delivery() for _ in range(4)][-1].tag, multiple=True)
        self.assert_reset(first)
        self.assertEqual(["1", "2"], self.bodies("ack"))

        self.fault("cut", on="basic.deliver", skip=1)
        second = self.raw()
        second.consume("q")
        self.assertEqual((True, "q", b"3"), second.read_delivery()[1:])
        self.assert_reset(second)
        self.assertEqual({"q": 2}, self.ready())

    def test_close(self):
        connection = self.connect("shop")
        self.fault("close", on="queue.declare", queue="new", code=405, text="taken")
        channel = connection.channel()
        channel.queue_declare("other")
        with self.assertRaisesRegex(ChannelClosedByBroker, "405.*RESOURCE_LOCKED - taken"):
            channel.queue_declare("new")
        self.assertNotIn("new", self.ready())

        # Together these exceed the window of a connection, so a leak of its credit would stall.
        self.publish("q", "x" * 300_000)
        self.fault("close", on="basic.deliver", scope="channel", times=3)
        for _ in range(3):
            with self.assertRaisesRegex(ChannelClosedByBroker, "406"):
                next(connection.channel().consume("q"))
        self.assertFalse(next(connection.channel().consume("q"))[0].redelivered)

        bystander = self.raw()
        self.fault("close", queue="q")
        with self.assertRaisesRegex(ConnectionClosedByBroker, "320"):
            connection.channel()
        self.assertEqual(1, bystander.message_count("q"))
        self.assertEqual([405, 406, 406, 406, 320], [one["code"] for one in self.events("close")])

    def test_cut_and_refuse(self):
        victim, bystander = self.raw("victim"), self.raw()
        self.fault("cut", connection="victim")
        self.assert_reset(victim)
        rule = self.fault("refuse")
        for _ in range(2):
            self.assertRaises(ConnectionError, self.raw)
        bystander.qos(1)
        self.assertEqual(2, self.release(rule)["fired"])
        self.fault("refuse", connection="shop", times=1)
        self.connect("other")
        self.assertRaises(AMQPConnectionError, self.connect, "shop")
        self.connect("shop")

    def test_silence(self):
        patient, impatient = self.raw("patient"), self.raw("impatient")
        self.publish("q", "1")
        impatient.consume("q")
        impatient.read_delivery()
        patient.consume("q")
        rule = self.fault("silence")
        patient.send(publish_bytes("", "nowhere", b"2"))
        impatient.ack(1)
        impatient.socket.close()
        self.expect("deliver", connection="patient", redelivered=True)
        self.assert_quiet(patient)
        self.assert_busy("silences connection 'patient'")
        self.assertEqual([], self.events("publish", connection="patient"))
        self.release(rule)
        patient.ack(patient.read_delivery().tag)
        self.settle()
        self.assertEqual(["2"], self.bodies("publish", connection="patient"))

    def test_hold(self):
        client = self.raw()
        rule = self.fault("hold", on="queue.declare")
        client.send(method(1, 50, 10, b"\0\0" + short_string("new") + b"\0" + table([])))
        self.assert_quiet(client)
        self.assertIn("new", self.ready())
        self.release(rule)
        client.expect(50, 11)

        client.confirm_select()
        rule = self.fault("hold", on="basic.publish")
        client.send(publish_bytes("", "q", b"1") + publish_bytes("", "q", b"2"))
        self.assertEqual((2, 0), struct.unpack(">QB", client.expect(60, 80)))
        self.assert_quiet(client)
        self.release(rule)
        self.assertEqual(1, struct.unpack_from(">Q", client.expect(60, 80))[0])

        self.publish("q", "3")
        rule = self.fault("hold", queue="q", skip=1)
        client.consume("q")
        client.ack(client.read_delivery().tag)
        self.assert_quiet(client)
        self.assert_busy(f"fault rule {rule} holds back")
        self.release(rule)
        self.assertEqual([b"2", b"3"], [client.read_delivery().body for _ in range(2)])

    def test_block_lasts_until_a_release_a_reset_or_a_stop(self):
        early = self.raw(capabilities=["connection.blocked"])
        rule = self.fault("block")
        late = self.raw(capabilities=["connection.blocked"], channel=False)
        for client in early, late:
            client.expect(10, 60)
        late.call(20, 10, b"\0", 11)
        for client in early, late:
            client.confirm_select()
            client.send(publish_bytes("", "q", b"1"))
            self.assert_quiet(client)
        self.assert_busy("blocks a publish")
        self.assertEqual({"q": 0}, self.ready())
        self.release(rule)
        for client in early, late:
            client.expect(10, 61)
            client.expect(60, 80)

        self.fault("block", on="basic.publish")
        early.send(publish_bytes("", "q", b"2"))
        early.expect(10, 60)
        self.assert_quiet(late)
        self.post("/test/reset")
        early.expect(10, 61)
        self.assertEqual({"q": 0}, self.ready())

        self.fault("block")
        late.send(publish_bytes("", "q", b"3") + method(0, 10, 50, bytes(7)))
        self.assert_busy("blocks a publish")
        self.assertEqual("stopped", self.change(0, "stop"))

    def test_a_reset_drops_what_rules_hold_back(self):
        consumer, blocked, silent = self.raw(), self.raw("blocked"), self.raw("silent")
        consumer.qos(1)
        consumer.consume("q")
        blocked.confirm_select()
        self.fault("hold")
        self.fault("block", connection="blocked")
        self.fault("silence", connection="silent")
        self.publish("q", "held", "ready")
        for client in blocked, silent:
            client.send(publish_bytes("", "q", b"old"))
        self.post("/test/reset")
        blocked.expect(60, 80)
        for client in blocked, silent:
            client.send(publish_bytes("", "q", b"new"))
            delivery = consumer.read_delivery()
            self.assertEqual(b"new", delivery.body)
            consumer.ack(delivery.tag)
        self.settle(empty=["q"])

    def test_cancel_leaves_the_queue_and_its_deliveries(self):
        self.publish("q", "1")
        client = self.raw(capabilities=["consumer_cancel_notify"])
        client.consume("q", tag="w")
        tag = client.read_delivery().tag
        self.fault("cancel", queue="q")
        self.assertEqual(short_string("w"), client.expect(60, 30)[:2])
        self.assert_has(self.expect("cancel"), by="broker", consumer_tag="w")
        self.publish("q", "2")
        client.ack(tag)
        self.settle(ignore_lost_consumers=True)
        self.assertEqual({"q": 1}, self.ready())

        self.fault("cancel", on="basic.deliver")
        client.consume("q", tag="w")
        self.assertEqual(b"2", client.read_delivery().body)
        client.expect(60, 30)


if __name__ == "__main__":
    unittest.main(verbosity=2)
