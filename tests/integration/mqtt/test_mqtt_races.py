"""MQTT packets that cross a commit of a cluster, or the loss of its majority."""

import contextlib
import time
from urllib.parse import urlsplit

import mqtt_wire as wire
from kit_case import LONG_MS, KitCase
from leveret_broker import main
from mqtt_case import LASTING
from mqtt_wire import Message
from polling import eventually

LEADER_TIMEOUT_S = 10


class ClusterCase(KitCase):
    def setUp(self):
        super().setUp()
        self.start("--like", "leveret", "--nodes", "3", "--set", "mqtt.login_timeout=60000")

    def open(self, node):
        client = wire.Connection(urlsplit(self.kit["nodes"][node]["mqtt_url"]).port, level=5)
        self.addCleanup(client.close)
        return client

    def client(self, name, node=1, clean=False, **options):
        client = self.open(node)
        properties = None if clean else LASTING
        self.assertEqual(0, client.connect(name, clean, properties=properties, **options)[1])
        return client


class Races(ClusterCase):
    def group(self, topic):
        self.post("/test/settle", timeout_ms=LONG_MS)
        status, queue = self.ask("GET", f"/api/queues/%2F/mqtt-subscription-g%2F{topic}-shared")
        self.assertEqual(200, status, queue)
        return queue

    def test_a_group_stays_persistent_if_a_clean_member_joins_at_the_same_time(self):
        self.client("alone").subscribe({"$share/g/alone": 1})
        persistent = self.group("alone")["arguments"]
        for number in range(9):
            members = [self.client(f"{number}{clean}", number % 3, clean)
                       for clean in (False, True)]
            for member in members:
                member.send(member.subscribe_bytes({f"$share/g/{number}": 1}))
            for member in members:
                self.assertEqual(1, member.expect(wire.SUBACK).body[-1])
            self.assertEqual(persistent, self.group(number)["arguments"])

    def test_a_member_gets_no_suback_for_a_group_that_is_being_deleted(self):
        for number in range(60):
            group = f"$share/g/{number}"
            old, new = (self.client(f"{name}{number}", number % 3) for name in ("old", "new"))
            old.subscribe({group: 1})
            old.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1\0" + wire.text(group)))
            # Each round meets the deletion at a later step.
            time.sleep(number * 0.00002)
            try:
                new.subscribe({group: 1})
            except ConnectionError:
                continue
            old.expect(wire.UNSUBACK)
            self.assertEqual(1, self.group(number)["consumers"])

    def test_a_repeated_qos_2_publish_may_cross_its_pubrec(self):
        client = self.client("c")
        publish = client.publish_bytes(Message("t", "once", 2, packet_id=9))
        client.send(publish)
        accepted = client.expect(wire.PUBREC)
        duplicate = bytes([publish[0] | 8]) + publish[1:]
        client.send(duplicate + wire.acknowledgement(wire.PUBREL, accepted.packet_id))
        for kind in (wire.PUBREC, wire.PUBCOMP):
            self.assertLess(client.expect(kind).body[2:], b"\x80")

    def check_takeovers_behind_a_first_qos_2_publish(self, released_ids):
        watcher = self.client("watcher", 0)
        watcher.subscribe({"t": 0})
        for number in range(9):
            name, will = f"c{number}", Message("t", "will")
            old = self.client(name, number % 3, will=will)
            old.send(b"".join(wire.acknowledgement(wire.PUBREL, one) for one in released_ids))
            for _ in released_ids:
                old.expect(wire.PUBCOMP)
            new = self.open(number % 3)
            old.send(wire.packet(wire.PINGREQ) + old.publish_bytes(Message("t", name, 2, False, 1))
                     + wire.packet(wire.DISCONNECT))
            old.expect(wire.PINGRESP)
            new.connect(name)
            self.assertEqual(name.encode(), watcher.message_of(watcher.read()).payload)

    def test_a_takeover_does_not_drop_a_first_qos_2_publish(self):
        self.check_takeovers_behind_a_first_qos_2_publish([])

    def test_a_takeover_waits_for_a_publish_that_needs_new_identities(self):
        self.check_takeovers_behind_a_first_qos_2_publish(range(2, 200, 2))

    def test_a_takeover_during_a_handshake_publishes_no_false_will(self):
        watcher = self.client("watcher", 0)
        watcher.subscribe({"t": 0})
        for number in range(40):
            name, old, new = f"c{number}", self.open(1), self.open(1)
            fields = wire.text(name) + b"\0" + wire.text("t") + wire.text("will")
            old.send(wire.packet(wire.CONNECT, wire.text("MQTT") + b"\5\6\0\0\0" + fields) +
                     wire.packet(wire.DISCONNECT))
            # Each round meets the handshake at a later step.
            time.sleep(number * 0.00005)
            with contextlib.suppress(ConnectionError):
                new.connect(name)
        last = self.client("last")
        last.send(last.publish_bytes(Message("t", "end")))
        self.assertEqual(b"end", watcher.message_of(watcher.read()).payload)

    def test_a_packet_id_that_a_later_connection_has_released_carries_a_new_message(self):
        watcher = self.client("watcher", 0)
        watcher.subscribe({"t": 2})
        for node in range(3):
            client = self.client("c", node)
            client.send(wire.acknowledgement(wire.PUBREL, 1))
            client.expect(wire.PUBCOMP)
            client.send(client.publish_bytes(Message("t", "same", 2, packet_id=1)))
            client.expect(wire.PUBREC)
            self.assertEqual(b"same", watcher.message_of(watcher.read()).payload)


class LostMajority(ClusterCase):
    def session_leader(self):
        self.post("/test/settle", timeout_ms=LONG_MS)
        return self.post("/test/leader", queue="amq.mqtt.sessions", timeout_ms=LONG_MS)["node"]

    def test_a_will_stays_stored_until_it_is_published(self):
        watcher = self.client("watcher")
        watcher.subscribe({"gone/#": 1})
        watcher.send(watcher.publish_bytes(Message("t", "x", 1, True, 1)))
        watcher.expect(wire.PUBACK)
        watcher.close()
        leader = self.session_leader()
        topics = {f"gone/{number}" for number in range(30)}
        devices = [self.client(topic, leader, True, will=Message(topic, "x", 1, True))
                   for topic in topics]
        self.post("/test/settle", timeout_ms=LONG_MS)
        others = {0, 1, 2} - {leader}
        for node in others:
            self.change(node, "crash")
        # Some devices leave before their node knows that it has no majority, and some afterwards.
        for device in devices:
            device.close()
            time.sleep(0.01)
        time.sleep(LEADER_TIMEOUT_S + 1)
        for node in others:
            self.change(node, "start")
        eventually(lambda: self.ask("GET", "/api/mqtt/retained/%2F")[1].get("messages", []),
                   lambda retained: topics <= {one["topic"] for one in retained})


if __name__ == "__main__":
    main()
