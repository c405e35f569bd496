"""What outlasts an MQTT connection: wills, QoS 2, bindings, and the operator's view of them."""

import subprocess
import sys
import threading
import time
from urllib.parse import quote

import amqp
import pika

import mqtt_wire as wire
from leveret_broker import LEVERET, ROOT, main, needs_own_broker
from manual_blocks import blocks
from mqtt_case import LASTING, MqttCase
from mqtt_wire import Message
from polling import await_true

RESUMED = {"present": True, "clean": False, "properties": LASTING}


def unsubscribe(client, topic_filter):
    client.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1\0" + wire.text(topic_filter)))
    client.expect(wire.UNSUBACK)


@needs_own_broker
class Wills(MqttCase):
    def watcher(self):
        client = self.client("watcher", properties=LASTING)
        client.subscribe({"gone/#": 1})
        return client

    def will_of(self, client_id):
        return self.get(f"/mqtt/clients/%2F/{client_id}")["will"]

    def test_a_restart_after_a_crash_publishes_the_wills_of_those_who_stay_away(self):
        self.disconnect(self.watcher())
        self.disconnect(self.client("polite", will=Message("gone/polite", "never", 1)))
        for name in ("away", "back", "without"):
            self.client(name, will=Message(f"gone/{name}", name, 1, True))
        self.broker.kill()
        self.broker.start()
        self.client("back", will=Message("gone/back", "again", 1))
        self.client("without")
        watcher = self.client("watcher", **RESUMED)
        self.assertEqual(b"away", self.receive(watcher).payload)
        await_true(lambda: self.will_of("away") is None)
        self.publish(self.client("last"), "gone/end", "end")
        self.assertEqual(b"end", self.receive(watcher).payload)
        retained = self.get("/mqtt/retained/%2F")["messages"]
        self.assertEqual(["gone/away"], [one["topic"] for one in retained])

    def test_a_late_will_is_dropped_if_its_client_is_back_under_another_id(self):
        wills = {"back": Message("gone/back", "offline", 1, True),
                 "away": Message("gone/away", "offline", 1, True),
                 "one": Message("gone/shared", "one", 1, True),
                 "event": Message("gone/event", "event", 1)}
        self.disconnect(self.watcher())
        for name, will in wills.items():
            self.client(name, will=will)
        self.broker.kill()
        self.broker.start()
        self.client("", will=wills["back"])
        self.client("", will=wills["event"])
        self.client("", will=wills["one"]._replace(payload="another"))
        await_true(lambda: not any(self.will_of(name) for name in wills))
        self.publish(self.client("last"), "gone/end", "end")
        watcher = self.client("watcher", **RESUMED)
        topics = iter(lambda: self.receive(watcher).topic, b"gone/end")
        self.assertCountEqual([b"gone/away", b"gone/event", b"gone/shared"], topics)

    def test_the_device_of_the_manual(self):
        [program] = [one.text for one in blocks(of=ROOT / "docs/mqtt.md")
                     if one.language == "python"]
        watcher = self.client("watcher")
        watcher.subscribe({"status/lamp": 1})
        with subprocess.Popen([sys.executable, "-uc", program.replace("1883", str(self.port()))],
                              stdout=subprocess.PIPE) as device:
            try:
                self.assertEqual(b"online", self.receive(watcher).payload)
                self.assertEqual(0, self.publish(watcher, "commands/lamp", "on"))
                self.assertEqual(b"on\n", device.stdout.readline())
            finally:
                device.kill()
        self.assertEqual(b"offline", self.receive(watcher).payload)

    def test_a_stop_publishes_each_will_once(self):
        self.disconnect(self.watcher())
        self.client("c", will=Message("gone/c", "will", 1))
        self.restart_with()
        self.assertIsNone(self.will_of("c"))
        self.assertEqual(1, self.queues()["mqtt-subscription-watcherqos1"]["messages"])

    def test_a_retained_will_waits_for_its_delay_and_a_reconnection_cancels_it(self):
        watcher = self.watcher()
        for name, delay in (("cancelled", 3000), ("late", 1)):
            will = Message(f"gone/{name}", name, 1, True, properties={"will-delay": delay})
            self.client(name, will=will, properties=LASTING).close()
        self.assertEqual(b"late", self.receive(watcher).payload)
        self.assertIn("due_at", self.will_of("cancelled"))
        self.client("cancelled", **RESUMED)
        await_true(lambda: self.will_of("cancelled") is None)

    def test_a_delayed_will_of_qos_0_survives_a_restart(self):
        will = Message("gone/c", "will", properties={"will-delay": 3000})
        self.client("c", will=will, properties=LASTING).close()
        await_true(lambda: "due_at" in (self.will_of("c") or {}))
        self.restart_with()
        self.assertIn("due_at", self.will_of("c"))

    def test_a_delayed_will_is_published_at_the_limit_of_queues(self):
        watcher = self.watcher()
        will = Message("gone/c", "will", 1, properties={"will-delay": 1})
        client = self.client("c", will=will, properties=LASTING)
        self.done(204, "PUT", "/vhost-limits/%2F/max-queues", {"value": len(self.queues())})
        client.close()
        self.assertEqual(b"will", self.receive(watcher).payload)

    def test_a_will_without_permission_is_not_stored(self):
        self.add_user("ann")
        self.done(201, "PUT", "/topic-permissions/%2F/ann",
                  {"exchange": "amq.topic", "write": "^own", "read": ".*"})
        self.client("c", login=("ann", "pw"), will=Message("gone/c", "forbidden"))
        self.assertIsNone(self.will_of("c"))

    def test_a_waiting_will_needs_its_permission_when_it_is_due(self):
        self.disconnect(self.watcher())
        for name in ("granted", "denied", "deleted"):
            self.add_user(name)
            will = Message(f"gone/{name}", name, 1, True)
            self.client(name, will=will, login=(name, "pw"))
        delayed = Message("gone/delayed", "delayed", 1, properties={"will-delay": 4})
        self.client("delayed", will=delayed, login=("denied", "pw"), properties=LASTING).close()
        await_true(lambda: "due_at" in self.will_of("delayed"))
        self.done(201, "PUT", "/topic-permissions/%2F/denied",
                  {"exchange": "amq.topic", "write": "^$", "read": ".*"})
        self.done(204, "DELETE", "/users/deleted")
        self.broker.kill()
        self.broker.start()
        await_true(
            lambda: not any(map(self.will_of, ("granted", "denied", "deleted", "delayed"))))
        self.publish(self.client("last"), "gone/end", "end")
        watcher = self.client("watcher", **RESUMED)
        self.assertEqual([b"granted", b"end"], [self.receive(watcher).payload for _ in range(2)])

    def test_a_full_budget_keeps_the_stored_wills_and_refuses_clients_with_new_ones(self):
        self.restart_with("vm_memory_high_watermark.absolute=128MB")
        will = Message("gone/c", "x" * 63_000, 1, True)
        earlier = self.client("earlier", will=will)
        writer, size = self.client("writer"), 4_000_000
        for number in range(1000):
            if self.publish(writer, f"big/{number}", "x" * size, retain=True) == 0x83:
                size //= 4
            if size < 10_000:
                break
        self.assertEqual((False, 0x88), self.open().connect("c", will=will))
        earlier.close()
        await_true(lambda: self.get("/mqtt/retained/%2F?filter=gone/c")["messages"])
        self.done(204, "DELETE", "/queues/%2F/amq.mqtt.retained/contents")
        self.client("c", will=will)

    def test_an_alarm_does_not_hide_that_a_blocked_client_is_gone(self):
        self.restart_with("disk_free_limit.absolute=1000000GB")
        await_true(lambda: self.get("/nodes")[0]["disk_free_alarm"])
        watcher = self.watcher()
        writer = self.client("w", will=Message("gone/w", "will", 1))
        writer.send(writer.publish_bytes(Message("t", "held")))
        self.broker.await_log("is blocked")
        writer.send(writer.publish_bytes(Message("t", "x" * 20_000)) * 3)
        writer.close()
        self.assertEqual(b"will", self.receive(watcher).payload)

    def test_blocked_clients_with_wills_do_not_fill_the_memory(self):
        self.restart_with("vm_memory_high_watermark.absolute=16MB")
        writers = [self.client(f"w{n}", will=Message("gone/w", "will")) for n in range(40)]
        self.set_alarm(True)
        packet = writers[0].publish_bytes(Message("t", "x" * 10_000))
        for writer in writers:
            writer.send(packet)
        await_true(lambda: {one["state"] for one in self.get("/connections")} == {"blocked"})
        for _ in range(20):
            for writer in writers:
                writer.send(packet)
            time.sleep(0.02)
        read = sum(one["recv_oct"] for one in self.get("/connections"))
        self.assertLess(read, 6_000_000)

    def set_alarm(self, is_on):
        subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, "-q",
                        "set_disk_free_limit", "1000000GB" if is_on else "1MB"], check=True)
        await_true(lambda: self.get("/nodes")[0]["disk_free_alarm"] == is_on)

    def work_during_an_alarm(self, qos):
        """Returns a worker that has a job, its result, and its acknowledgement."""
        worker = self.client("w", will=Message("gone/w", "will", 1), properties=LASTING)
        worker.subscribe({"jobs": 1})
        self.publish(self.client("boss"), "jobs", "job")
        job = self.receive(worker, acknowledges=False)
        self.set_alarm(True)
        result = Message("gone/result", "result", qos, False, 1 if qos else 0)
        return (worker, worker.publish_bytes(result),
                wire.acknowledgement(wire.PUBACK, job.packet_id))

    def await_block(self):
        await_true(lambda: any(one["state"] == "blocked" for one in self.get("/connections")))

    def expect_result_and_will(self, watcher):
        self.assertEqual([b"result", b"will"], [self.receive(watcher).payload for _ in range(2)])

    def test_a_will_waits_behind_the_blocked_result_of_a_job_that_was_acknowledged_first(self):
        watcher = self.watcher()
        worker, result, acknowledgement = self.work_during_an_alarm(0)
        worker.send(acknowledgement + result)
        self.await_block()
        worker.close()
        time.sleep(0.2)
        self.set_alarm(False)
        self.expect_result_and_will(watcher)

    def test_a_will_waits_behind_the_blocked_result_of_a_worker_that_has_unsubscribed(self):
        watcher = self.watcher()
        worker, result, acknowledgement = self.work_during_an_alarm(1)
        worker.send(acknowledgement)
        unsubscribe(worker, "jobs")
        worker.send(result)
        self.await_block()
        worker.close()
        time.sleep(0.2)
        self.set_alarm(False)
        self.expect_result_and_will(watcher)

    def test_a_will_waits_behind_a_blocked_publish_of_qos_2(self):
        watcher = self.watcher()
        meter = self.client("m", will=Message("gone/m", "will", 1), properties=LASTING)
        self.set_alarm(True)
        meter.send(meter.publish_bytes(Message("gone/result", "result", 2, False, 1)))
        self.await_block()
        meter.close()
        time.sleep(0.2)
        self.set_alarm(False)
        self.expect_result_and_will(watcher)

    def test_a_takeover_waits_for_the_blocked_result_of_an_acknowledged_job(self):
        watcher = self.watcher()
        worker, result, acknowledgement = self.work_during_an_alarm(2)
        worker.send(result + acknowledgement)
        self.await_block()
        alarm_end = threading.Timer(0.5, self.set_alarm, [False])
        alarm_end.start()
        self.addCleanup(alarm_end.join)
        self.client("w", **RESUMED)
        self.expect_result_and_will(watcher)


@needs_own_broker
class ChannelLimit(MqttCase):
    """The channels that the broker needs to finish a client's work are exempt from the limit."""

    LIMIT = "/user-limits/guest/max-channels"

    def test_a_will_is_published(self):
        watcher = self.client("watcher", properties=LASTING)
        watcher.subscribe({"gone/#": 1})
        for delay_s in (0, 1):
            will = Message("gone/w", "will", 1, properties={"will-delay": delay_s})
            writer = self.client(f"w{delay_s}", will=will, properties=LASTING)
            self.done(204, "PUT", self.LIMIT, {"value": 0})
            writer.close()
            self.assertEqual(b"will", self.receive(watcher).payload)
            self.done(204, "DELETE", self.LIMIT)

    def test_the_check_of_a_will_does_not_refuse_a_client_without_an_id(self):
        watcher = self.client("watcher", properties=LASTING)
        watcher.subscribe({"gone/#": 1})
        self.done(204, "PUT", self.LIMIT, {"value": 0})
        self.client("", will=Message("gone/w", "will", 1)).close()
        self.assertEqual(b"will", self.receive(watcher).payload)

    def test_a_will_is_published_if_the_limit_ends_the_connection(self):
        watcher = self.client("watcher", properties=LASTING)
        watcher.subscribe({"gone/#": 1})
        for delay_s in (0, 1):
            will = Message("gone/w", "will", 1, properties={"will-delay": delay_s})
            writer = self.client(f"w{delay_s}", will=will, properties=LASTING)
            self.done(204, "PUT", self.LIMIT, {"value": 0})
            writer.send(writer.publish_bytes(Message("gone/w", "refused", 1, False, 9)))
            writer.expect(wire.DISCONNECT)
            self.assertEqual(b"will", self.receive(watcher).payload)
            self.done(204, "DELETE", self.LIMIT)

    def test_an_ack_does_not_run_behind_a_refused_publish(self):
        worker = self.client("worker", properties=LASTING)
        worker.subscribe({"jobs": 1})
        self.publish(self.client("sender"), "jobs", "job")
        job = worker.message_of(worker.expect(wire.PUBLISH))
        self.done(204, "PUT", self.LIMIT, {"value": 0})
        worker.send(worker.publish_bytes(Message("results", "result", 1, False, 9)) +
                    wire.acknowledgement(wire.PUBACK, job.packet_id))
        worker.expect(wire.DISCONNECT)
        self.done(204, "DELETE", self.LIMIT)
        worker = self.client("worker", clean=False, present=True, properties=LASTING)
        self.assertEqual(b"job", self.receive(worker).payload)

    def test_an_unsubscribe_does_not_run_behind_a_refused_publish(self):
        sender = self.client("sender")
        # A SUBSCRIBE ahead of the publish leaves the channel open that the UNSUBSCRIBE needs.
        for name, ahead in (("closed", {}), ("open", {"other": 1})):
            with self.subTest(name):
                self.add_user(name)
                limit = f"/user-limits/{name}/max-channels"
                options = {"login": (name, "pw"), "properties": LASTING}
                device = self.client(name, **options)
                device.subscribe({name: 1})
                self.done(204, "PUT", limit, {"value": 1})
                device.send((device.subscribe_bytes(ahead) if ahead else b"") +
                            device.publish_bytes(Message("results", "result", 1, False, 9)) +
                            wire.packet(wire.UNSUBSCRIBE, b"\0\7\0" + wire.text(name)))
                if ahead:
                    device.expect(wire.SUBACK)
                device.expect(wire.DISCONNECT)
                self.done(204, "DELETE", limit)
                self.publish(sender, name, "command")
                device = self.client(name, clean=False, present=True, **options)
                self.assertEqual(b"command", self.receive(device).payload)

    def test_a_refusal_does_not_count_unsent_messages_as_delivered(self):
        self.restart_with("mqtt.durable_queue_type=quorum")
        self.done(201, "PUT", "/policies/%2F/once",
                  {"pattern": "-shared$", "definition": {"delivery-limit": 0}})
        narrow = {**LASTING, "receive-maximum": 1}
        worker, sender = self.client("worker", properties=narrow), self.client("sender")
        worker.subscribe({"own": 1, "$share/g/jobs": 1})
        # The first message fills the worker's window, so the job cannot be sent.
        self.publish(sender, "own", "first")
        self.receive(worker, acknowledges=False)
        self.publish(sender, "jobs", "job")
        self.done(204, "PUT", self.LIMIT, {"value": 0})
        worker.send(worker.publish_bytes(Message("results", "result", 1, False, 9)))
        self.is_closed(worker, 0x83)
        self.done(204, "DELETE", self.LIMIT)
        worker = self.client("worker", **RESUMED)
        self.assertEqual({b"first", b"job"}, {self.receive(worker).payload for _ in range(2)})

    def test_a_refused_qos_2_publish_does_not_keep_the_consumers_running(self):
        self.add_user("ann")
        login = ("ann", "pw")
        device = self.client("device", login=login, properties=LASTING)
        sender = self.client("sender")
        device.subscribe({"commands": 0})
        self.done(204, "PUT", "/user-limits/ann/max-channels", {"value": 0})
        device.send(device.publish_bytes(Message("results", "result", 2, False, 9)))
        device.expect(wire.DISCONNECT)
        self.done(204, "DELETE", "/user-limits/ann/max-channels")
        self.publish(sender, "commands", "command")
        device = self.client("device", login=login, **RESUMED)
        self.assertEqual(b"command", self.receive(device).payload)

    def test_a_client_at_the_limit_can_change_its_subscriptions(self):
        device = self.client("device", properties=LASTING)
        self.done(204, "PUT", self.LIMIT, {"value": 0})
        unsubscribe(device, "unknown")
        device.send(device.subscribe_bytes({"commands": 1}))
        self.assertEqual(1, device.expect(wire.SUBACK).body[-1])

    def test_a_change_of_subscriptions_does_not_take_the_place_of_a_publish(self):
        device = self.client("device", properties=LASTING)
        self.done(204, "PUT", self.LIMIT, {"value": 2})
        device.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1\0" + wire.text("unknown")) +
                    device.publish_bytes(Message("results", "result", 1, False, 9)))
        device.expect(wire.UNSUBACK)
        device.expect(wire.PUBACK)

    def test_the_search_for_a_missing_delivery_is_not_refused(self):
        reader, sender = self.client("reader", properties=LASTING), self.client("sender")
        reader.subscribe({"commands": 2})
        sender.send(sender.publish_bytes(Message("commands", "x", 2, False, 9)))
        packet_id = self.receive(reader).packet_id
        reader.close()
        queue = "mqtt-subscription-readerqos1"
        await_true(lambda: self.queues()[queue]["messages_ready"] == 1)
        self.done(204, "DELETE", f"/queues/%2F/{queue}/contents")
        reader = self.client("reader", **RESUMED)
        self.done(204, "PUT", self.LIMIT, {"value": 0})
        self.assertEqual(packet_id, reader.expect(wire.PUBREL).packet_id)

    def test_a_group_ends(self):
        member = self.client("member", properties=LASTING)
        member.subscribe({"$share/g/jobs": 1})
        self.done(204, "PUT", self.LIMIT, {"value": 1})
        unsubscribe(member, "$share/g/jobs")
        self.assertNotIn("mqtt-subscription-g/jobs-shared", self.queues())

    def test_a_subscribe_behind_the_end_of_a_group_needs_no_more_channels(self):
        self.done(204, "PUT", self.LIMIT, {"value": 2})
        member = self.client("member", properties=LASTING)
        member.subscribe({"$share/g/jobs": 1})
        member.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1\0" + wire.text("$share/g/jobs")) +
                    member.subscribe_bytes({"other": 1}))
        member.expect(wire.UNSUBACK)
        self.assertEqual(1, member.expect(wire.SUBACK).body[-1])


@needs_own_broker
class ExactlyOnce(MqttCase):
    FULL = {"max-length": 0, "overflow": "reject-publish"}

    def setUp(self):
        super().setUp()
        self.reader = self.client("reader", properties=LASTING)
        self.reader.subscribe({"t": 1})

    def send(self, present=False, payload="once"):
        writer = self.client("w", level=4, clean=False, present=present)
        writer.send(writer.publish_bytes(Message("t", payload, 2, False, 9)))
        return writer

    def received(self):
        self.publish(self.client("last"), "t", "end")
        return list(iter(lambda: self.receive(self.reader).payload, b"end"))

    def test_the_full_queue_of_one_subscriber_does_not_reject_a_message_for_several(self):
        absent = self.client("absent", properties=LASTING)
        absent.subscribe({"t": 1, "only": 1})
        self.disconnect(absent)
        self.done(201, "PUT", "/policies/%2F/full", {"pattern": "absent", "definition": self.FULL})
        self.send().expect(wire.PUBREC)
        self.assertEqual([b"once"], self.received())
        self.assertEqual(0x83, self.publish(self.reader, "only"))
        writer = self.client("without reason codes", level=4)
        writer.send(writer.publish_bytes(Message("only", "kept by its publisher", 1, False, 1)))
        self.is_closed(writer)

    def test_a_message_is_rejected_if_the_queues_of_all_its_subscribers_are_full(self):
        for name in ("full-1", "full-2"):
            absent = self.client(name, properties=LASTING)
            absent.subscribe({"both": 1})
            self.disconnect(absent)
        self.done(201, "PUT", "/policies/%2F/full", {"pattern": "full-", "definition": self.FULL})
        self.assertEqual(0x83, self.publish(self.reader, "both"))

    def test_packets_that_an_alarm_has_rejected_are_no_duplicates(self):
        def set_alarm(is_on):
            subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, "-q",
                            "set_disk_free_limit", "1000000GB" if is_on else "1MB"], check=True)
            await_true(lambda: self.get("/nodes")[0]["disk_free_alarm"] == is_on)

        self.restart_with("publisher_nack_timeout=200")
        self.reader = self.client("reader", **RESUMED)
        # With a will, the connection ends at the first rejection.
        writer = self.client("w", level=4, clean=False, will=Message("gone/w", "will"))
        payloads = [b"a", b"b", b"c"]
        packets = b"".join(writer.publish_bytes(Message("t", payload, 2, False, number))
                           for number, payload in enumerate(payloads, 1))
        set_alarm(True)
        writer.send(packets)
        self.is_closed(writer)
        set_alarm(False)
        writer = self.client("w", level=4, clean=False, present=True)
        writer.send(packets)
        for _ in payloads:
            writer.expect(wire.PUBREC)
        self.assertEqual(payloads, self.received())

    def test_a_rejected_packet_is_no_duplicate_after_a_crash(self):
        self.disconnect(self.reader)
        self.done(201, "PUT", "/policies/%2F/full", {"pattern": "reader", "definition": self.FULL})
        for session in ({"properties": LASTING}, RESUMED):
            writer = self.client("w", **session)
            writer.send(writer.publish_bytes(Message("t", "once", 2, False, 9)))
            self.assertEqual(b"\x83", writer.expect(wire.PUBREC).body[2:3])
            self.broker.kill()
            self.broker.start()

    def test_a_rejected_packet_is_not_repeated_to_the_subscribers(self):
        channel = self.connect().channel()
        channel.queue_declare("full", arguments={"x-" + k: v for k, v in self.FULL.items()})
        channel.queue_bind("full", "amq.topic", "t")
        self.is_closed(self.send())
        self.is_closed(self.send(present=True))
        channel.queue_delete("full")
        self.send(present=True).expect(wire.PUBREC)
        self.assertEqual([b"once"], self.received())

    def test_a_reused_packet_id_and_a_copy_from_amqp_are_new_messages(self):
        channel = self.connect().channel()
        channel.queue_declare("copies",
                              arguments={"x-max-length": 9, "x-overflow": "reject-publish"})
        channel.queue_bind("copies", "amq.topic", "t")
        for present in (False, True):
            writer = self.send(present)
            writer.expect(wire.PUBREC)
            writer.send(wire.acknowledgement(wire.PUBREL, 9))
            writer.expect(wire.PUBCOMP)
        _, properties, body = channel.basic_get("copies", auto_ack=True)
        self.assertEqual(["x-mqtt-qos2-id"], list(properties.headers))
        channel.confirm_delivery()
        channel.basic_publish("amq.topic", "t", body, properties)
        self.assertEqual([b"once"] * 3, self.received())

    def test_a_device_that_has_lost_its_state_can_reuse_an_open_packet_id(self):
        self.send(payload="before").expect(wire.PUBREC)
        self.send(present=True, payload="after").expect(wire.PUBREC)
        writer = self.send(present=True, payload="after")
        writer.expect(wire.PUBREC)
        # Within one connection, the ID alone makes a packet a repeat.
        writer.send(writer.publish_bytes(Message("t", "repeat", 2, False, 9)))
        writer.expect(wire.PUBREC)
        self.send(present=True, payload="before").expect(wire.PUBREC)
        self.assertEqual([b"before", b"after", b"before"], self.received())

    def test_a_packet_with_the_dup_flag_is_a_repeat_even_if_its_payload_has_changed(self):
        self.send(payload="sent").expect(wire.PUBREC)
        writer = self.client("w", level=4, clean=False, present=True)
        packet = bytearray(writer.publish_bytes(Message("t", "reused buffer", 2, False, 9)))
        packet[0] |= 0x08
        writer.send(bytes(packet))
        writer.expect(wire.PUBREC)
        self.assertEqual([b"sent"], self.received())

    def test_a_message_with_a_copied_id_is_not_taken_for_a_released_one(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        copied = pika.BasicProperties(delivery_mode=2, headers={"x-mqtt-qos2-id": 2})
        self.reader.subscribe({"results": 2})
        channel.basic_publish("amq.topic", "results", b"first", copied)
        self.reader.send(wire.acknowledgement(wire.PUBREC, self.receive(self.reader).packet_id))
        self.reader.expect(wire.PUBREL)
        self.disconnect(self.reader)
        channel.basic_publish("amq.topic", "results", b"second", copied)
        reader = self.client("reader", **RESUMED)
        reader.expect(wire.PUBREL)
        self.assertEqual(b"second", self.receive(reader).payload)

    def test_a_delivery_that_expires_in_flight_is_released(self):
        self.reader.subscribe({"brief": 2})
        self.connect().channel().basic_publish("amq.topic", "brief", b"x", pika.BasicProperties(
            delivery_mode=2, expiration="1000", headers={"x-mqtt-qos2-id": 1}))
        packet_id = self.receive(self.reader).packet_id
        self.reader.close()
        await_true(lambda: self.queues()["mqtt-subscription-readerqos1"]["messages"] == 0)
        self.assertEqual(packet_id, self.client("reader", **RESUMED).expect(wire.PUBREL).packet_id)


@needs_own_broker
class InterruptedRetainedRead(MqttCase):
    """The reader loses its connection with the first of two retained messages in flight."""

    def setUp(self):
        super().setUp()
        self.writer = self.client("writer")
        for topic in ("r/1", "r/2"):
            self.retain(topic, "old")
        reader = self.client("reader", properties={**LASTING, "receive-maximum": 1})
        reader.subscribe({"r/#": 2, "end": 2})
        self.first = self.receive(reader)
        self.disconnect(reader)

    def retain(self, topic, payload):
        self.writer.send(self.writer.publish_bytes(Message(topic, payload, 2, True, 9)))
        self.writer.expect(wire.PUBREC)
        self.writer.send(wire.acknowledgement(wire.PUBREL, 9))
        self.writer.expect(wire.PUBCOMP)
        # A subscription and a write are compared by the millisecond.
        time.sleep(0.01)

    def resume(self, count):
        """Completes so many deliveries, and checks that no more follow."""
        reader = self.client("reader", **RESUMED)
        messages = [self.receive(reader) for _ in range(count)]
        for message in messages:
            reader.send(wire.acknowledgement(wire.PUBREC, message.packet_id))
            reader.expect(wire.PUBREL)
            reader.send(wire.acknowledgement(wire.PUBCOMP, message.packet_id))
        self.assertEqual(0, self.publish(self.client("last"), "end"))
        self.assertEqual(b"end", self.receive(reader).topic)
        return messages

    def test_a_backlog_and_newer_values_repeat_nothing(self):
        time.sleep(0.01)
        self.retain("r/3", "new")
        got = {one.topic: one.packet_id for one in self.resume(3)}
        self.assertEqual({b"r/1", b"r/2", b"r/3"}, set(got))
        self.assertEqual(self.first.packet_id, got[b"r/1"])

    def test_a_crash_after_its_completion_repeats_nothing(self):
        self.resume(2)
        self.retain("other", "commits the acknowledgements")
        self.broker.kill()
        self.broker.start()
        reader = self.client("reader", **RESUMED)
        self.publish(self.client("last"), "end", "again")
        while (message := self.receive(reader)).payload != b"again":
            self.assertEqual(b"end", message.topic)


@needs_own_broker
class Rights(MqttCase):
    ANN, BOB = ("ann", "pw"), ("bob", "pw")

    def setUp(self):
        super().setUp()
        for name in ("ann", "bob"):
            self.add_user(name)

    def restrict(self, write=".*", read=".*"):
        self.ask("PUT", "/topic-permissions/%2F/ann",
                 {"exchange": "amq.topic", "write": write, "read": read})

    def test_another_user_can_neither_resume_nor_discard_a_session(self):
        phone = self.client("phone", login=self.ANN, properties=LASTING)
        phone.subscribe({"door": 1})
        self.disconnect(phone)
        self.publish(self.client("sender"), "door", "code")
        self.restart_with()
        for clean in (False, True):
            self.assertEqual((False, 0x87), self.open().connect("phone", clean, login=self.BOB))
        self.assertEqual("ann", self.get("/mqtt/clients/%2F/phone")["session"]["user"])
        self.assertEqual(
            b"code", self.receive(self.client("phone", login=self.ANN, **RESUMED)).payload)

    def test_a_client_id_is_free_for_another_user_only_after_its_connection(self):
        phone = self.client("phone", login=self.ANN)
        self.assertEqual((False, 5), self.open(4).connect("phone", login=self.BOB))
        self.assertEqual(0x10, self.publish(phone, "still/connected"))
        self.disconnect(phone)
        self.client("phone", login=self.BOB)

    def test_a_resumed_session_loses_forbidden_subscriptions_and_their_messages(self):
        phone = self.client("phone", login=self.ANN, properties=LASTING)
        phone.subscribe({"secret/0": 0, "secret/1": 1, "$share/g/secret/2": 1, "open/#": 1, "+": 1})
        self.disconnect(phone)
        sender = self.client("sender")
        for topic in ("secret/0", "secret/1", "secret/2", "secret", "open", "open/end"):
            self.publish(sender, topic)
        self.restrict(read="^open")
        phone = self.client("phone", login=self.ANN, **RESUMED)
        self.assertEqual([b"open", b"open/end"], [self.receive(phone).topic for _ in range(2)])
        kept = self.get("/mqtt/clients/%2F/phone")["subscriptions"]
        self.assertEqual(["open/#"], [one["filter"] for one in kept])
        self.assertEqual(0x10, self.publish(sender, "secret/1"))
        self.assertEqual(1, self.queues()["mqtt-subscription-g/secret/2-shared"]["messages"])

    def test_a_job_returns_if_its_acknowledgement_follows_a_denied_result(self):
        self.restrict(write="^$")
        boss = self.client("boss")
        for qos, kind in ((1, wire.PUBACK), (2, wire.PUBREC)):
            worker = self.client(f"w{qos}", login=self.ANN, properties=LASTING)
            worker.subscribe({f"jobs/{qos}": qos})
            boss.send(boss.publish_bytes(Message(f"jobs/{qos}", "job", 2, False, qos)))
            job = self.receive(worker, acknowledges=False)
            worker.send(worker.publish_bytes(Message("result", "result", 1, False, 9)) +
                        wire.acknowledgement(kind, job.packet_id))
            self.is_closed(worker, 0x87)
            worker = self.client(f"w{qos}", login=self.ANN, **RESUMED)
            if qos == 2:
                worker.expect(wire.PUBREL)
            self.assertEqual(b"job", self.receive(worker).payload)


@needs_own_broker
class Expiry(MqttCase):
    def test_only_the_operator_limits_a_session_of_mqtt_3(self):
        self.disconnect(self.client("c", level=4, clean=False))
        self.assertNotIn("x-expires", self.queues()["mqtt-subscription-cqos1"]["arguments"])
        self.restart_with("mqtt.max_session_expiry_interval_seconds=600")
        self.client("c", level=4, clean=False, present=True)
        arguments = self.queues()["mqtt-subscription-cqos1"]["arguments"]
        self.assertEqual(600_000, arguments["x-expires"])

    def test_an_imported_queue_gets_the_expiry_of_its_session_and_keeps_its_other_arguments(self):
        name = "mqtt-subscription-cqos1"
        self.done(201, "PUT", f"/queues/%2F/{name}", {
            "durable": True, "arguments": {"x-expires": 600_000, "x-max-length": 9}})
        self.client("c", clean=False, properties=LASTING).subscribe({"t": 1})
        arguments = self.queues()[name]["arguments"]
        self.assertEqual((3_600_000, 9), (arguments["x-expires"], arguments["x-max-length"]))


@needs_own_broker
class Bindings(MqttCase):
    def test_subscriptions_survive_a_recreated_exchange(self):
        declaration = {"type": "topic", "durable": True}
        self.done(201, "PUT", "/exchanges/%2F/devices", declaration)
        self.restart_with("mqtt.exchange=devices")
        clean, absent = self.client("clean"), self.client("absent", properties=LASTING)
        for client in (clean, absent):
            client.subscribe({"a": 0, "b/+": 1, "$share/g/c": 1})
        self.disconnect(absent)
        bindings = "/exchanges/%2F/devices/bindings/source"
        before = self.get(bindings)
        self.done(204, "DELETE", "/exchanges/%2F/devices")
        self.done(201, "PUT", "/exchanges/%2F/devices", declaration)
        await_true(lambda: self.get(bindings) == before)
        self.assertEqual(5, len(before))
        with amqp.Connection(f"127.0.0.1:{self.port('amqp')}") as connection:
            channel = connection.channel()
            channel.exchange_delete("devices", nowait=True)
            channel.exchange_declare("devices", "topic", durable=True, auto_delete=False)
        await_true(lambda: self.get(bindings) == before)

    def test_one_denied_filter_among_many_leaves_the_others_bound(self):
        self.restart_with("mqtt.disconnect_on_unauthorized=false")
        self.add_user("ann")
        self.done(201, "PUT", "/topic-permissions/%2F/ann",
                  {"exchange": "amq.topic", "write": ".*", "read": "^own"})
        client = self.client("c", login=("ann", "pw"))
        filters = {f"own/{number}": number % 2 for number in range(600)} | {"secret": 1}
        client.send(client.subscribe_bytes(filters))
        self.assertEqual(b"\0\1" * 300 + b"\x87", client.expect(wire.SUBACK).body[3:])
        bound = self.get("/exchanges/%2F/amq.topic/bindings/source")
        self.assertEqual({f"own.{number}" for number in range(600)},
                         {one["routing_key"] for one in bound})

    def test_the_filters_after_a_denied_one_are_not_bound(self):
        self.done(201, "PUT", "/topic-permissions/%2F/guest",
                  {"exchange": "amq.topic", "write": ".*", "read": "^own"})
        client = self.client("device", properties=LASTING)
        client.subscribe({"own/1": 1})
        client.send(client.subscribe_bytes({"other": 0, "own/1": 1, "own/2": 1}))
        self.assertEqual(b"\x87\x87\x87", client.expect(wire.SUBACK).body[-3:])
        self.is_closed(client, 0x87)
        bound = self.get("/exchanges/%2F/amq.topic/bindings/source")
        self.assertEqual(["own.1"], [one["routing_key"] for one in bound])

    def test_a_group_ends_when_its_last_persistent_member_unsubscribes(self):
        name = "mqtt-subscription-g/jobs-shared"
        first, second = (self.client(one, properties=LASTING) for one in ("first", "second"))
        for member in (first, second):
            member.subscribe({"$share/g/jobs": 1})
        self.disconnect(second)
        unsubscribe(first, "$share/g/jobs")
        self.assertIn(name, self.queues())
        unsubscribe(self.client("second", **RESUMED), "$share/g/jobs")
        self.assertNotIn(name, self.queues())

    def test_the_end_of_a_group_leaves_an_operators_stream(self):
        self.done(201, "PUT", "/queues/%2F/mqtt-subscription-g%2Fjobs-shared",
                  {"durable": True, "arguments": {"x-queue-type": "stream"}})
        member = self.client("member", properties=LASTING)
        member.subscribe({"$share/g/jobs": 1})
        unsubscribe(member, "$share/g/jobs")
        self.assertIn("mqtt-subscription-g/jobs-shared", self.queues())


@needs_own_broker
class Views(MqttCase):
    def test_retained_messages_are_listed_and_deleted(self):
        writer = self.client("writer")
        for topic, payload in (("a/1", "one"), ("a/2", b"\xff"), ("v1.0/*", "é" * 3000)):
            self.publish(writer, topic, payload, retain=True)
        self.assertEqual({"more": True, "messages": [
            {"topic": "a/1", "qos": 1, "payload": "one", "payload_encoding": "string",
             "payload_bytes": 3}]}, self.get("/mqtt/retained/%2F?count=1"))
        found, = self.get("/mqtt/retained/%2F?filter=%2B/2")["messages"]
        self.assertEqual(("/w==", "base64"), (found["payload"], found["payload_encoding"]))
        last = self.get("/mqtt/retained/%2F")["messages"][-1]
        self.assertEqual(("v1.0/*", "é" * 2048), (last["topic"], last["payload"]))
        for status, topic in ((204, "v1.0/*"), (404, "v1.0/*"), (404, "a/*"), (400, "a/+")):
            self.done(status, "DELETE", "/mqtt/retained/%2F/" + quote(topic, safe=""))
        self.assertEqual(2, len(self.get("/mqtt/retained/%2F")["messages"]))
        for query in ("count=0", "filter=a%23"):
            self.get("/mqtt/retained/%2F?" + query, 400)
        self.add_user("ann", "monitoring")
        self.get("/mqtt/retained/%2F", 401, user="ann", password="pw")

    def test_a_store_has_its_size_in_a_declaration_and_counts_against_no_limit(self):
        self.done(204, "PUT", "/vhost-limits/%2F/max-queues", {"value": 1})
        client = self.client("device", will=Message("gone", "x"))
        self.publish(client, "kept", retain=True)
        client.subscribe({"t": 1})
        declared = self.connect().channel().queue_declare("amq.mqtt.retained", passive=True)
        self.assertEqual(1, declared.method.message_count)

    def test_a_client_s_subscriptions_session_and_will(self):
        will = Message("gone", "bye", 1, True)
        self.client("kept", will=will, properties=LASTING).subscribe({"v1.0/+": 2 | 4})
        self.client("clean").subscribe({"a/+": 0, "b/#": 1})
        kept = self.get("/mqtt/clients/%2F/kept")
        self.assertEqual([{"filter": "v1.0/+", "qos": 2, "no_local": True,
                           "retain_as_published": False}], kept["subscriptions"])
        self.assertEqual((3600, "gone", "bye"), (
            kept["session"]["expiry_interval"], kept["will"]["topic"], kept["will"]["payload"]))
        clean = self.get("/mqtt/clients/%2F/clean")
        self.assertEqual((None, None, [{"filter": "a/+", "qos": 0}, {"filter": "b/#", "qos": 1}]),
                         (clean["session"], clean["will"], clean["subscriptions"]))


if __name__ == "__main__":
    main()
