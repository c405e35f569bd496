"""MQTT with Mosquitto's and Paho's clients, beside AMQP and STOMP, and packet by packet."""

import ssl
import subprocess
import time
from urllib.parse import quote, urlsplit

import paho.mqtt.client as paho
import pika
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

import mqtt_wire as wire
from certificates import Authority
from kit_case import LONG_MS, KitCase
from leveret_broker import main, needs_own_broker
from mqtt_case import LASTING, MqttCase
from mqtt_wire import HANGS_S, Message
from polling import await_true
from raw_stomp import RawStomp


@needs_own_broker
class Clients(MqttCase):
    def test_mosquitto_s_clients_in_every_version(self):
        def run(program, *arguments):
            return subprocess.run([program, "-h", "127.0.0.1", "-p", str(port), *arguments],
                                  check=True, timeout=HANGS_S, capture_output=True).stdout

        port = self.port()
        for version in ("31", "311", "5"):
            session = ("-V", version, "-i", "reader" + version, "-c", "-q", "2", "-t", "live/#")
            run("mosquitto_sub", *session, "-E")
            for qos in "12":
                run("mosquitto_pub", "-V", version, "-q", qos, "-t", "live/" + qos, "-m", version)
            self.assertEqual(f"live/1 1 {version}\nlive/2 2 {version}\n".encode(),
                             run("mosquitto_sub", *session, "-C", "2", "-F", "%t %q %p"))
            run("mosquitto_pub", "-V", version, "-r", "-t", f"kept/{version}/a", "-m", "kept")
            self.assertEqual(b"kept\n", run("mosquitto_sub", "-t", f"kept/{version}/+", "-C", "1"))

    def test_paho_over_every_transport(self):
        authority = Authority(self.directory)
        certificate, key = authority.issue("server")
        self.restart_with(
            "mqtt.listeners.ssl.1=127.0.0.1:0", "web_mqtt.ssl.listener=127.0.0.1:0",
            "mqtt.ssl_cert_login=true", "ssl_cert_login_from=common_name",
            *(f"{prefix}.{setting}" for prefix in ("ssl_options", "web_mqtt.ssl") for setting in (
                f"certfile={certificate}", f"keyfile={key}", f"cacertfile={authority.file}",
                "verify=verify_peer")))
        self.add_user("device")
        context = ssl.create_default_context(cafile=authority.file)
        context.load_cert_chain(*authority.issue("device"))
        for number, (protocol, version, secure) in enumerate((
                ("mqtt", paho.MQTTv31, None), ("mqtt/ssl", paho.MQTTv311, context),
                ("http/web-mqtt", paho.MQTTv311, None), ("https/web-mqtt", paho.MQTTv5, context))):
            device = self.device(protocol, version=version, context=secure)
            device.subscribe(f"t/{number}", 2)
            for qos, payload in enumerate((b"", bytes(range(256)) * 400, b"twice?")):
                device.client.publish(f"t/{number}", payload, qos)
                message = device.take()
                self.assertEqual((qos, payload), (message.qos, message.payload))
        self.assertEqual(
            {("MQTT 3-1-0", "guest"), ("MQTT 3-1-1", "device"), ("Web MQTT 3-1-1", "guest"),
             ("Web MQTT 5-0", "device")},
            {(one["protocol"], one["user"]) for one in self.get("/connections")})

    def test_a_message_keeps_its_body_and_properties_between_protocols(self):
        device, channel = self.device(), self.connect().channel()
        device.subscribe("a/#", 1)
        channel.queue_declare("seen")
        channel.queue_bind("seen", "amq.topic", "a.mqtt")
        stomp = RawStomp(self.port("stomp"))
        self.addCleanup(stomp.close)
        stomp.login()
        stomp.ask("SUBSCRIBE", {"destination": "/topic/a.mqtt", "id": "s"})
        body = bytes(range(256)) * 100
        sent = Properties(PacketTypes.PUBLISH)
        sent.ContentType, sent.CorrelationData, sent.ResponseTopic = "a/b", b"17", "reply/here"
        sent.UserProperty = [("colour", "red"), ("colour", "blue"), ("CC", "x")]
        sent.PayloadFormatIndicator = 0
        device.client.publish("a/mqtt", body, 1, properties=sent)
        self.assertEqual(sent.json(), device.take().properties.json())
        frame = stomp.read()
        self.assertEqual((body, "a/b", "17", "red", "true"), (frame.body, *map(
            frame.headers.get, ("content-type", "correlation-id", "colour", "persistent"))))
        _, properties, got = channel.basic_get("seen", True)
        self.assertEqual((body, "a/b", "17", 2, "red", "reply.here"), (
            got, properties.content_type, properties.correlation_id, properties.delivery_mode,
            properties.headers["colour"], properties.headers["x-reply-to-topic"]))

        # A key that is no valid topic must not reach the client, which would have to disconnect.
        channel.basic_publish("amq.topic", "a.+", b"invalid")
        channel.basic_publish("amq.topic", "a.amqp", body, pika.BasicProperties(
            "c/d", correlation_id="18", delivery_mode=2,
            headers={"n": 5, "list": [1], "x-reply-to-topic": "r.s"}))
        message = device.take()
        self.assertEqual(("a/amqp", body, 1), (message.topic, message.payload, message.qos))
        self.assertEqual(("c/d", b"18", "r/s", [("n", "5")]), (
            message.properties.ContentType, message.properties.CorrelationData,
            message.properties.ResponseTopic, message.properties.UserProperty))
        stomp.send("SEND", {"destination": "/topic/a.stomp", "content-type": "e/f", "k": "v"}, body)
        message = device.take()
        self.assertEqual((body, 0, "e/f"),
                         (message.payload, message.qos, message.properties.ContentType))
        self.assertIn(("k", "v"), message.properties.UserProperty)


@needs_own_broker
class Topics(MqttCase):
    def test_filters_follow_the_specification(self):
        reader, writer = self.client("reader"), self.client("writer")
        reader.subscribe({"+/star/*": 1, "+": 1, "/+/": 1, "end/#": 1})
        for topic in ("a/star/b", "$own", "a/star/*", "//", "one", "end"):
            self.publish(writer, topic)
        self.assertEqual([b"a/star/*", b"//", b"one", b"end"],
                         [self.receive(reader).topic for _ in range(4)])
        self.assertEqual(0x10, self.publish(writer, "nobody/listens"))

    def test_a_dot_is_an_ordinary_character(self):
        topics = ["a.b/c", "a/b.c", "a/b/c"]
        expected = {"a.b/+": topics[:1], "a/+": topics[1:2], "+/+": topics[:2], "#": topics,
                    "a/b/c": topics[2:], "$share/g/a.b/c": topics[:1], "$share/g/a/b/c": topics[2:]}
        for topic_filter in expected:
            reader = self.client(topic_filter, properties=LASTING)
            reader.subscribe({topic_filter: 1})
            self.disconnect(reader)
        writer = self.client("writer")
        for topic in topics:
            self.publish(writer, topic, topic, retain=True)
        self.restart_with()
        writer = self.client("writer")
        for topic_filter, wanted in expected.items():
            reader = self.client(topic_filter, present=True, clean=False, properties=LASTING)
            got = [self.receive(reader) for _ in wanted]
            self.assertEqual(wanted, [one.topic.decode() for one in got], topic_filter)
            self.assertEqual(wanted, [one.payload.decode() for one in got], topic_filter)
        for topic in topics:
            reader = self.client("late")
            reader.subscribe({topic: 1})
            self.assertEqual((topic.encode(),) * 2, self.receive(reader)[:2])
        self.publish(writer, "a.b/c", "", retain=True)
        self.assertCountEqual(
            topics[1:], [one["topic"] for one in self.get("/mqtt/retained/%2F")["messages"]])

    def test_amqp_clients_and_permissions_see_dots_in_the_routing_key(self):
        pattern = "^hosts\\.{client_id}\\."
        self.done(201, "PUT", "/topic-permissions/%2F/guest",
                  {"exchange": "amq.topic", "write": pattern + "|^hosts.10/", "read": "^hosts\\.1"})
        channel = self.connect().channel()
        channel.queue_declare("seen")
        channel.queue_bind("seen", "amq.topic", "hosts.10.7.load")
        device = self.client("10.7")
        device.subscribe({"hosts/10.7/reply": 1})
        self.assertEqual(0, self.publish(device, "hosts/10.7/load",
                                         properties={"response-topic": "hosts/10.7/reply"}))
        method, properties, _ = channel.basic_get("seen", True)
        reply_key = properties.headers["x-reply-to-topic"]
        self.assertEqual(("hosts.10.7.load", "hosts.10/7.reply"), (method.routing_key, reply_key))
        channel.basic_publish("amq.topic", reply_key, b"reply")
        self.assertEqual((b"hosts/10.7/reply", b"reply"), self.receive(device)[:2])

    def test_retained_messages_match_wildcards_and_survive_a_restart(self):
        writer = self.client("writer")
        for topic, payload in (("h/1/c", "old"), ("h/1/c", "new"), ("h/2/c", "x"), ("h/2/c", ""),
                               ("h/3/c", "three"), ("h/3/other", "x")):
            self.publish(writer, topic, payload, retain=True)
        self.restart_with()
        reader = self.client("reader", properties={"receive-maximum": 1})
        reader.subscribe({"h/+/c": 1})
        self.assertEqual([(b"new", True), (b"three", True)],
                         [(one.payload, one.retain) for one in map(self.receive, [reader] * 2)])
        # These options ask for no retained messages, and for the flag as it was published.
        reader.subscribe({"h/+/c": 0x29})
        self.publish(self.client("writer"), "h/4/c", "live", retain=True)
        self.assertEqual((b"h/4/c", b"live", 1, True), self.receive(reader)[:4])

    def test_more_retained_messages_than_any_window(self):
        writer = self.client("writer")
        writer.send(b"".join(writer.publish_bytes(Message(f"t/{n}", "x" * 1000, 1, True, n + 1))
                             for n in range(1500)))
        self.assertEqual(list(range(1, 1501)),
                         [writer.expect(wire.PUBACK).packet_id for _ in range(1500)])
        reader = self.client("reader", level=4)
        reader.subscribe({"t/#": 1})
        self.assertEqual(1500, len({self.receive(reader).topic for _ in range(1500)}))

    def test_a_group_shares_its_messages(self):
        first, second = (self.client(name, properties={"receive-maximum": 1}) for name in "ab")
        writer = self.client("writer")
        for member in (first, second):
            member.subscribe({"$share/g/jobs/+": 1})
        for payload in "12":
            self.publish(writer, "jobs/new", payload)
        held, done = self.receive(first, acknowledges=False), self.receive(second)
        self.assertEqual({b"1", b"2"}, {held.payload, done.payload})
        self.disconnect(first)
        self.assertEqual(held.payload, self.receive(second).payload)
        second.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1\0" + wire.text("$share/g/jobs/+")))
        self.assertEqual(0, second.expect(wire.UNSUBACK).body[-1])
        self.assertEqual({}, self.queues())

    def test_a_group_outlives_its_consumers_once_a_persistent_member_has_joined(self):
        members = [self.client("first"), self.client("worker", properties=LASTING),
                   self.client("third")]
        for member in members:
            member.subscribe({"$share/g/jobs": 1})
        for member in members:
            self.disconnect(member)
        self.publish(self.client("writer"), "jobs", "kept")
        worker = self.client("worker", present=True, clean=False, properties=LASTING)
        self.assertEqual(b"kept", self.receive(worker).payload)

    def test_an_old_amqp_timestamp_does_not_shorten_the_expiry(self):
        reader = self.client("reader")
        reader.subscribe({"t": 0})
        self.connect().channel().basic_publish("amq.topic", "t", b"x", pika.BasicProperties(
            expiration="3600000", timestamp=int(time.time()) - 7200))
        expiry = dict(self.receive(reader).properties)[wire.PROPERTIES["message-expiry"][0]]
        self.assertGreater(expiry, 3000)

    def test_no_local_identifiers_aliases_and_the_client_s_packet_size(self):
        reader = self.client("reader", properties={"maximum-packet-size": 100})
        writer = self.client("writer")
        reader.send(reader.subscribe_bytes({"t": 0x05}, {"subscription-identifier": 300}))
        reader.expect(wire.SUBACK)
        self.publish(reader, "t", "own")
        self.publish(writer, "t", "x" * 100, properties={"topic-alias": 1})
        self.publish(writer, "", "fits", properties={"topic-alias": 1})
        message = self.receive(reader)
        self.assertEqual((b"fits", [(11, 300)]), (message.payload, message.properties))


@needs_own_broker
class Sessions(MqttCase):
    def test_a_resumed_session_repeats_its_packets_with_their_ids(self):
        reader = self.client("r", level=4, clean=False)
        writer = self.client("w", properties=LASTING)
        reader.subscribe({"t": 2})
        for payload in ("done", "open"):
            self.publish(writer, "t", payload)
        exact = [writer.publish_bytes(Message("t", str(n), 2, False, n)) for n in (1, 2)]
        for packet in exact:
            writer.send(packet)
            writer.expect(wire.PUBREC)
        self.receive(reader)
        unacknowledged, received, unreceived = (self.receive(reader, False) for _ in range(3))
        reader.send(wire.acknowledgement(wire.PUBREC, received.packet_id))
        reader.expect(wire.PUBREL)
        self.disconnect(reader)
        self.restart_with()

        writer = self.client("w", present=True, clean=False, properties=LASTING)
        writer.send(exact[0])
        writer.expect(wire.PUBREC)
        self.publish(writer, "t", "last")
        reader = self.client("r", level=4, present=True, clean=False)
        self.assertEqual(received.packet_id, reader.expect(wire.PUBREL).packet_id)
        for earlier in (unacknowledged, unreceived):
            packet = reader.expect(wire.PUBLISH)
            self.assertEqual((earlier, 8), (reader.message_of(packet), packet.flags & 8))
        self.assertEqual(b"last", self.receive(reader).payload)

    def test_a_resumed_session_gets_the_retained_messages_that_it_has_not_acknowledged(self):
        writer = self.client("writer")
        for number in range(9):
            self.publish(writer, f"config/{number}", retain=True)
        options = {"properties": {**LASTING, "receive-maximum": 2}, "clean": False}
        reader = self.client("reader", **options)
        reader.subscribe({"config/#": 1})
        for acknowledges in (True, True, False, False):
            self.receive(reader, acknowledges)
        self.disconnect(reader)
        reader = self.client("reader", present=True, **options)
        self.assertEqual([f"config/{number}".encode() for number in range(2, 9)],
                         [self.receive(reader).topic for _ in range(7)])
        self.disconnect(reader)
        reader = self.client("reader", present=True, **options)
        self.publish(writer, "config/live")
        self.assertEqual(b"config/live", self.receive(reader).topic)

    def test_releases_are_repeated_in_their_order(self):
        options = {"properties": LASTING, "clean": False}
        reader, writer = self.client("reader", **options), self.client("writer")
        reader.subscribe({"t": 2})
        for number in range(1, 13):
            writer.send(writer.publish_bytes(Message("t", "x", 2, False, number)))
            reader.send(wire.acknowledgement(wire.PUBREC, self.receive(reader).packet_id))
            reader.expect(wire.PUBREL)
        self.disconnect(reader)
        reader = self.client("reader", present=True, **options)
        self.assertEqual(list(range(1, 13)),
                         [reader.expect(wire.PUBREL).packet_id for _ in range(12)])
        reader.send(wire.acknowledgement(wire.PUBACK, 1))
        self.is_closed(reader, 0x82)

    def test_an_imported_session_can_unsubscribe(self):
        name = "mqtt-subscription-deviceqos1"
        channel = self.connect().channel()
        channel.queue_declare(name, durable=True)
        for key in ("old", "v1.0", "kept"):
            channel.queue_bind(name, "amq.topic", key)
        device, writer = self.client("device", level=4, clean=False), self.client("writer")
        device.send(wire.packet(wire.UNSUBSCRIBE, b"\0\1" + wire.text("old") + wire.text("v1.0")))
        device.expect(wire.UNSUBACK)
        for topic in ("old", "v1.0", "kept"):
            self.publish(writer, topic)
        self.assertEqual(b"kept", self.receive(device).topic)

    def test_a_search_finds_a_connection_by_its_client_id(self):
        for name in ("thermostat-17", "lamp"):
            self.client(name)
        found = self.get("/connections?page=1&name=thermo")["items"]
        self.assertEqual(["thermostat-17"],
                         [one["client_properties"]["client_id"] for one in found])

    def test_the_queues_follow_the_session_s_expiry(self):
        client = self.client("c", properties=LASTING)
        client.subscribe({"a": 0, "b": 1})
        self.disconnect(client, {"session-expiry": 7200})
        # The socket may close before the core has ended the session.
        await_true(lambda: {f"mqtt-subscription-cqos{qos}": 7_200_000 for qos in (0, 1)} == {
            name: one["arguments"]["x-expires"] for name, one in self.queues().items()})
        self.publish(self.client("writer"), "a", "kept")
        client = self.client("c", present=True, clean=False)
        self.assertEqual(b"kept", self.receive(client).payload)
        self.disconnect(client)
        await_true(lambda: not self.queues())
        self.disconnect(self.client("c", clean=False, properties=LASTING))
        self.client("c", properties=LASTING)

    def test_a_takeover_and_an_operator_cause_the_will(self):
        watcher, will = self.client("watcher"), Message("gone", "first", 1)
        watcher.subscribe({"gone": 1})
        self.disconnect(self.client("polite", will=will._replace(payload="never")))
        old = self.client("c", will=will)
        old.subscribe({"t": 1})
        new = self.client("c", will=will._replace(payload="second"))
        new.subscribe({"t": 1})
        self.is_closed(old, 0x8E)
        self.assertEqual(b"first", self.receive(watcher).payload)
        name, = (one["name"] for one in self.get("/connections")
                 if one["client_properties"]["client_id"] == "c")
        self.done(204, "DELETE", "/connections/" + quote(name))
        self.is_closed(new, 0x98)
        self.assertEqual(b"second", self.receive(watcher).payload)

    def test_a_close_during_an_alarm_loses_neither_a_will_nor_a_repeated_publish(self):
        self.restart_with("disk_free_limit.absolute=1000000GB")
        await_true(lambda: self.get("/nodes")[0]["disk_free_alarm"])
        watcher = self.client("watcher")
        watcher.subscribe({"#": 1})
        writer = self.client("w", will=Message("gone", "will", 1), properties=LASTING)
        exact = writer.publish_bytes(Message("t", "held", 2, False, 1))
        writer.send(exact)
        self.broker.await_log("is blocked")
        name, = (one["name"] for one in self.get("/connections")
                 if one["client_properties"]["client_id"] == "w")
        self.done(204, "DELETE", "/connections/" + quote(name))
        self.assertEqual(b"will", self.receive(watcher).payload)
        self.restart_with("disk_free_limit.absolute=1MB")
        watcher = self.client("watcher")
        watcher.subscribe({"t": 1})
        self.client("w", present=True, clean=False, properties=LASTING).send(exact)
        self.assertEqual(b"held", self.receive(watcher).payload)

    def test_the_input_behind_a_subscription_outlasts_the_socket(self):
        watcher = self.client("watcher")
        watcher.subscribe({"t": 0})
        client = self.client("c", will=Message("t", "will"), properties=LASTING)
        client.send(wire.packet(wire.PINGREQ) + client.subscribe_bytes({"other": 0}) * 5 +
                    client.publish_bytes(Message("t", "sent")) + wire.packet(wire.DISCONNECT))
        client.expect(wire.PINGRESP)
        client.close()
        self.assertEqual(b"sent", self.receive(watcher).payload)

    def test_the_backlog_of_qos_0_can_be_limited(self):
        self.restart_with("mqtt.mailbox_soft_limit=200")
        self.client("brief").subscribe({"a": 0, "b": 1})
        self.client("lasting", properties=LASTING).subscribe({"a": 0})
        self.assertEqual({"mqtt-subscription-briefqos0": 200}, {
            name: one["arguments"]["x-max-length"] for name, one in self.queues().items()
            if "x-max-length" in one["arguments"]})

    def test_a_will_waits_for_its_delay_and_a_reconnection_cancels_it(self):
        watcher = self.client("watcher")
        watcher.subscribe({"gone": 1})
        for payload, delay in (("cancelled", 3000), ("late", 1)):
            will = Message("gone", payload, 1, properties={"will-delay": delay})
            self.client("c", will=will, clean=False, present=delay == 1, properties=LASTING).close()
        message = self.receive(watcher)
        self.assertEqual((b"late", []), (message.payload, message.properties))

    def test_quorum_queues_another_exchange_and_a_deleted_queue(self):
        self.done(201, "PUT", "/exchanges/%2F/devices", {"type": "topic", "durable": True})
        self.disconnect(self.client("classic", properties=LASTING))
        self.restart_with("mqtt.durable_queue_type=quorum", "default_queue_type=quorum",
                          "mqtt.exchange=devices", "mqtt.sparkplug=true", "io_threads=2")
        clients = [self.client("classic", present=True, clean=False, properties=LASTING),
                   self.client("quorum", properties=LASTING), self.client("transient")]
        for client in clients:
            client.subscribe({"spBv1.0/#": 1, "other": 0, "$share/g/jobs": 1})
        self.connect().channel().basic_publish("devices", "spBv1___0.a", b"x")
        self.assertEqual([b"spBv1.0/a"] * 3, [self.receive(client).topic for client in clients])
        self.assertEqual("quorum", self.queues()["mqtt-subscription-quorumqos1"]["type"])
        self.done(204, "DELETE", "/queues/%2F/mqtt-subscription-quorumqos1")
        self.is_closed(clients[1], 0x80)
        self.client("quorum", clean=False)

    def test_a_silent_client_is_closed(self):
        client = self.open()
        client.send(wire.packet(wire.CONNECT, wire.text("MQTT") + b"\5\2\0\1\0" + wire.text("")))
        self.assertEqual(0, client.expect(wire.CONNACK).body[1])
        self.is_closed(client, 0x8D)


@needs_own_broker
class Refusals(MqttCase):
    def test_logins_and_virtual_hosts(self):
        for vhost in ("other", "closed"):
            self.done(201, "PUT", "/vhosts/" + vhost)
        self.done(204, "DELETE", "/permissions/closed/guest")
        for login, old, new in ((("guest", "wrong"), 4, 0x86), (("none:guest", "guest"), 4, 0x86),
                                (("closed:guest", "guest"), 5, 0x87)):
            self.assertEqual([(False, old), (False, new)],
                             [self.open(level).connect("c", login=login) for level in (4, 5)])
        self.client("by name", login=("other:guest", "guest"))
        self.done(201, "PUT", "/global-parameters/mqtt_port_to_vhost_mapping",
                  {"value": {str(self.port()): "other"}})
        self.client("by port")
        self.assertEqual(2, len(self.get("/vhosts/other/connections")))

    def test_anonymous_logins(self):
        def code_from(source):
            client = self.open(4)
            client.send(f"PROXY TCP4 {source} 127.0.0.1 1 1883\r\n".encode())
            client.send(wire.packet(wire.CONNECT, wire.text("MQTT") + b"\4\2\0\0" + wire.text("")))
            return client.expect(wire.CONNACK).body[1]

        self.restart_with("mqtt.proxy_protocol=true")
        self.assertEqual([0, 4], [code_from("127.0.0.1"), code_from("192.0.2.1")])
        self.restart_with("mqtt.allow_anonymous=false")
        self.assertEqual(4, code_from("127.0.0.1"))

    def test_a_client_id_is_no_wildcard(self):
        self.done(201, "PUT", "/topic-permissions/%2F/guest", {
            "exchange": "amq.topic", "write": "", "read": "^devices\\.{client_id}"})
        for client_id, topic_filter in (("*", "devices/+/key"), ("#", "devices/#")):
            client = self.client(client_id)
            client.send(client.subscribe_bytes({topic_filter: 1}))
            self.assertEqual(0x87, client.expect(wire.SUBACK).body[-1], client_id)

    def test_purging_the_retained_messages_needs_configure(self):
        self.publish(self.client("device"), "plant/setpoint", retain=True)
        self.add_user("viewer", "management", permissions=False)
        for configure, status in (("^$", 401), (".*", 204)):
            self.ask("PUT", "/permissions/%2F/viewer",
                     {"configure": configure, "write": "^$", "read": ".*"})
            self.done(status, "DELETE", "/queues/%2F/amq.mqtt.retained/contents", user="viewer",
                      password="pw")

    def test_a_store_can_be_neither_followed_nor_paused(self):
        self.publish(self.client("device"), "plant/setpoint", retain=True)
        for method, action in (("GET", "tail"), ("PUT", "pause")):
            self.done(400, method, f"/queues/%2F/amq.mqtt.retained/{action}")

    def test_a_store_with_entries_is_not_deleted_as_empty(self):
        self.publish(self.client("device"), "plant/setpoint", retain=True)
        self.assertEqual(1, self.get("/queues/%2F/amq.mqtt.retained")["messages"])
        self.done(400, "DELETE", "/queues/%2F/amq.mqtt.retained?if-empty=true")

    def test_reconnections_do_not_use_up_the_default_delivery_limit(self):
        self.restart_with("mqtt.durable_queue_type=quorum", "rabbitmq_compatibility=4.2")
        client = self.client("device", properties=LASTING)
        client.subscribe({"orders": 1})
        self.publish(self.client("sender"), "orders")
        for _ in range(25):
            client.expect(wire.PUBLISH)
            client.close()
            client = self.client("device", present=True, clean=False, properties=LASTING)

    def test_an_operators_binding_needs_no_permission_of_the_device(self):
        device = self.client("me", properties=LASTING)
        device.subscribe({"a": 1})
        self.done(201, "POST", "/bindings/%2F/e/amq.fanout/q/mqtt-subscription-meqos1", {})
        self.done(204, "PUT", "/permissions/%2F/guest",
                  {"configure": ".*", "write": ".*", "read": "^(amq.topic|mqtt-.*)$"})
        device.subscribe({"b": 1})
        self.assertIn("b", [one["routing_key"] for one in self.get("/bindings")])

    def test_topic_permissions(self):
        self.done(201, "PUT", "/topic-permissions/%2F/guest", {
            "exchange": "amq.topic", "write": "^{client_id}\\.", "read": "^{client_id}\\."})
        client = self.client("me")
        client.send(client.publish_bytes(Message("you/a", "x", 1, True, 1)))
        self.is_closed(client, 0x87)
        client = self.client("me")
        client.send(client.subscribe_bytes({"me/a": 1, "#": 1, "me/b": 1}))
        self.assertEqual(b"\1\x87\x87", client.expect(wire.SUBACK).body[-3:])
        self.is_closed(client, 0x87)

        self.restart_with("mqtt.disconnect_on_unauthorized=false")
        client = self.client("me")
        client.send(client.subscribe_bytes({"$share/g/#": 1, "me/#": 1}))
        self.assertEqual(b"\x87\1", client.expect(wire.SUBACK).body[-2:])
        self.assertEqual(0x87, self.publish(client, "you/a", retain=True))
        owner = self.client("you")
        owner.subscribe({"you/#": 1})
        owner.send(owner.publish_bytes(Message("you/b", "first")))
        self.assertEqual(b"first", self.receive(owner).payload)

    def test_a_rejected_message_is_not_acknowledged(self):
        channel = self.connect().channel()
        channel.queue_declare("full", arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
        channel.queue_bind("full", "amq.topic", "t")
        self.assertEqual(0x83, self.publish(self.client("new"), "t"))
        old = self.client("old", level=4)
        old.send(old.publish_bytes(Message("t", "x", 1, False, 1)))
        self.is_closed(old)

    def test_invalid_packets(self):
        def publish(topic, **properties):
            return client.publish_bytes(Message(topic, "x", properties=properties))

        client = self.open()
        for packet, reason in (
                (b"\x30\xff\xff\xff\x7f", 0x95), (b"\x30\xff\xff\xff\xff\x01", 0x81),
                (publish("a/+"), 0x90), (publish("a" * 256), 0x90), (publish(b"\xff"), 0x81),
                (publish("", **{"topic-alias": 3}), 0x82),
                (publish("a", **{"topic-alias": 17}), 0x94),
                (client.subscribe_bytes({"a/#/b": 0}), 0x8F), (wire.packet(wire.CONNECT), 0x82)):
            client = self.client("c")
            client.send(packet)
            self.is_closed(client, reason)
        client = self.open(4)
        client.send(wire.packet(wire.CONNECT, wire.text("MQTT") + b"\6\2\0\0" + wire.text("c")))
        self.assertEqual(b"\0\1", client.expect(wire.CONNACK).body)

    def test_limits_before_the_login(self):
        large = self.open()
        large.send(b"\x10" + wire.varint(65_536))
        self.is_closed(large)
        self.restart_with("mqtt.login_timeout=100")
        self.is_closed(self.open())


@needs_own_broker
class Kit(KitCase):
    def client(self, name, **options):
        client = wire.Connection(urlsplit(self.kit["mqtt_url"]).port, 5)
        self.addCleanup(client.close)
        return client, client.connect(name, **options)

    def test_the_clock_ends_a_session_and_a_fault_rejects_a_publish(self):
        self.start()
        client, _ = self.client("c", properties=LASTING)
        self.post("/test/faults", do="nack", times=1)
        client.send(client.publish_bytes(Message("t", "x", 1, False, 1)))
        self.assertEqual(0x83, client.expect(wire.PUBACK).body[2])
        client.send(wire.packet(wire.DISCONNECT))
        self.assertRaises(ConnectionError, client.read)
        self.post("/test/clock", advance_ms=3_601_000, timeout_ms=LONG_MS)
        self.assertEqual((False, 0), self.client("c", clean=False)[1])

    def test_a_session_without_an_expiry_outlasts_a_year(self):
        self.start()
        client, _ = self.client("c", properties={"session-expiry": 2 ** 32 - 1})
        client.send(wire.packet(wire.DISCONNECT))
        self.assertRaises(ConnectionError, client.read)
        self.post("/test/clock", advance_ms=366 * 86_400_000, timeout_ms=LONG_MS)
        self.assertEqual((True, 0), self.client("c", clean=False)[1])


@needs_own_broker
class SpecialCharacters(MqttCase):
    def test_plus_signs_in_a_routing_key_do_not_multiply_the_work_of_matching(self):
        client = self.client("c")
        client.subscribe({"+/" * 60 + last: 0 for last in "ab"})
        channel = self.connect().channel()
        # A broker that hangs would not obey SIGTERM.
        self.addCleanup(self.broker.kill)
        for word in ("+.", "x."):
            channel.basic_publish("amq.topic", word * 60 + "a", word)
        self.assertEqual(b"x.", self.receive(client).payload)

    def test_colons_in_a_user_name_can_be_ignored(self):
        self.restart_with("mqtt.ignore_colons_in_username=true")
        self.add_user("aa:bb")
        self.client("c", login=("aa:bb", "pw"))
        self.assertEqual((False, 0x86), self.open().connect("d", login=("/:guest", "guest")))


if __name__ == "__main__":
    main()
