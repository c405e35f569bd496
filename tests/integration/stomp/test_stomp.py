"""STOMP's frames: with stomp.py, beside pika, over WebSocket, in a cluster and in the test kit."""

import queue
import subprocess
import tempfile
import unittest
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import paho.mqtt.client
import stomp
from websocket import ABNF

from cluster_nodes import Cluster
from kit_case import LONG_MS, KitCase, request
from leveret_broker import LEVERET, main, needs_own_broker
from management_api import basic
from polling import await_true
from raw_stomp import HANGS_S, RawStomp, encode
from stomp_case import LISTENERS, StompCase

JOBS = {"destination": "/queue/jobs"}


class Inbox(stomp.ConnectionListener):
    def __init__(self):
        self.frames = queue.Queue()
        self.on_message = self.on_receipt = self.on_error = self.frames.put

    def take(self):
        return self.frames.get(timeout=HANGS_S)


@needs_own_broker
class Clients(StompCase):
    def test_stomp_py_in_every_version(self):
        for kind in (stomp.Connection10, stomp.Connection11, stomp.Connection12):
            options = {} if kind is stomp.Connection10 else {"vhost": "/"}
            client, inbox = kind([("127.0.0.1", self.ports()["stomp"])], **options), Inbox()
            client.set_listener("", inbox)
            client.connect("guest", "guest", wait=True)
            client.subscribe("/queue/jobs", id="s", ack="client", receipt="subscribed")
            self.assertEqual("subscribed", inbox.take().headers["receipt-id"])
            client.send("/queue/jobs", "héllo", headers={"colour": "red"})
            got = inbox.take()
            self.assertEqual(("héllo", "red"), (got.body, got.headers["colour"]))
            more = ["s"] if kind is stomp.Connection11 else []
            client.ack(got.headers["message-id"], *more, receipt="done")
            self.assertEqual("done", inbox.take().headers["receipt-id"])
            client.disconnect()
        await_true(lambda: self.get("/queues/%2F/jobs")["messages"] == 0)

    def test_a_message_keeps_its_body_and_properties_to_and_from_amqp(self):
        client, channel = self.client(), self.connect().channel()
        headers = {"content-type": "a/b", "content-encoding": "c", "correlation-id": "d",
                   "amqp-message-id": "e", "type": "f", "app-id": "g", "user-id": "guest",
                   "priority": "3", "timestamp": "17", "expiration": "3600000",
                   "persistent": "true", "odd:name": "a\\b\nc"}
        body = bytes(range(256)) * 300
        self.does(client, "SEND", {**JOBS, **headers}, body)
        _, properties, got = channel.basic_get("jobs", auto_ack=True)
        self.assertEqual((body, "e", 2, 3, "a\\b\nc"), (
            got, properties.message_id, properties.delivery_mode, properties.priority,
            properties.headers["odd:name"]))
        self.does(client, "SUBSCRIBE", {"destination": "/topic/a.*", "id": "s"})
        properties.headers["destination"] = "/queue/forged"
        channel.basic_publish("amq.topic", "a.b", got, properties)
        message = client.read()
        self.assertEqual(body, message.body)
        self.assertLessEqual({**headers, "destination": "/topic/a.b"}.items(),
                             message.headers.items())

    def test_a_reply_reaches_a_temporary_queue(self):
        client, channel = self.client(), self.connect().channel()
        self.does(client, "SEND", {**JOBS, "reply-to": "/temp-queue/t"}, b"ask")
        channel.basic_publish("", channel.basic_get("jobs", True)[1].reply_to, b"answer")
        reply = client.read()
        self.assertEqual((b"answer", "/temp-queue/t"), (reply.body, reply.headers["subscription"]))

    def test_acks_nacks_and_prefetch(self):
        client = self.client()
        for body in (b"1", b"2", b"3"):
            self.does(client, "SEND", JOBS, body)
        client.send("SUBSCRIBE", {**JOBS, "id": "s", "ack": "client", "prefetch-count": 2})
        _, second = client.read(), client.read()
        self.assertEqual(1, self.ready("jobs"))
        client.send("ACK", {"id": second.headers["ack"]})
        client.send("NACK", {"id": client.read().headers["ack"]})
        again = client.read()
        self.assertEqual((b"3", "true"), (again.body, again.headers["redelivered"]))
        self.does(client, "UNSUBSCRIBE", {"id": "s"})
        await_true(lambda: self.ready("jobs") == 1)

    def test_a_transaction_is_all_or_nothing(self):
        for end, second, answer, count in (("ABORT", JOBS, "RECEIPT", 0),
                                           ("COMMIT", {"destination": "/exchange/no"}, "ERROR", 0),
                                           ("COMMIT", JOBS, "RECEIPT", 2)):
            client, name = self.client(), {"transaction": "t"}
            self.connect().channel().queue_declare("jobs", durable=True)
            client.send("BEGIN", name)
            client.send("SEND", {**JOBS, **name}, b"1")
            client.send("SEND", {**second, **name}, b"2")
            self.assertEqual((answer, count), (client.ask(end, name).command, self.ready("jobs")))

    def test_a_commit_overtakes_no_earlier_frame(self):
        name = {"transaction": "t"}
        commit = (encode("BEGIN", name)
                  + encode("SEND", {"destination": "/amq/queue/jobs", **name}, b"2")
                  + encode("COMMIT", name))
        client = self.client()
        client.write(encode("SEND", JOBS, b"1") + commit + encode("SUBSCRIBE", JOBS))
        self.assertEqual([b"1", b"2"], [client.read().body for _ in range(2)])
        client = self.client()
        client.write(encode("SUBSCRIBE", {"destination": "/queue/new"})
                     + encode("SUBSCRIBE", {"destination": "/amq/queue/no", "receipt": "r"})
                     + commit)
        self.fails(client.read(), "not_found")

    def test_an_ack_in_a_transaction_outlives_its_subscription(self):
        client, name = self.client(), {"transaction": "t"}
        subscription = {**JOBS, "id": "s", "ack": "client"}
        self.does(client, "SEND", JOBS, b"1")
        client.send("SUBSCRIBE", subscription)
        client.send("BEGIN", name)
        client.send("ACK", {"id": client.read().headers["ack"], **name})
        self.does(client, "UNSUBSCRIBE", {"id": "s"})
        self.does(client, "SEND", JOBS, b"2")
        client.send("SUBSCRIBE", subscription)
        self.assertEqual(b"2", client.read().body)
        self.does(client, "COMMIT", name)
        self.does(client, "DISCONNECT")
        client = self.client()
        client.send("SUBSCRIBE", JOBS)
        self.assertEqual(b"2", client.read().body)

    def test_a_deleted_queue_ends_its_subscription_and_is_declared_again(self):
        client = self.client()
        self.does(client, "SUBSCRIBE", {**JOBS, "id": "s"})
        self.done(204, "DELETE", "/queues/%2F/jobs")
        self.fails(client.read(), "Server cancelled subscription")
        self.does(client, "SEND", JOBS, b"kept")
        self.assertEqual(1, self.ready("jobs"))

    def test_a_send_to_a_missing_queue_gets_an_error_instead_of_its_receipt(self):
        client = self.client()
        for destination in ("/amq/queue/no", "/reply-queue/no"):
            error = client.ask("SEND", {"destination": destination, "receipt": "lost"})
            self.fails(error, "not_found")
            self.assertEqual("lost", error.headers["receipt-id"])
        self.does(client, "SEND", {"destination": "/topic/unheard"})
        client.write(encode("SEND", {"destination": "/amq/queue/no"}) +
                     encode("DISCONNECT", {"receipt": "last"}))
        self.assertEqual(["ERROR", "RECEIPT"], [one.command for one in iter(client.read, None)])

    def test_a_commit_with_a_send_to_a_missing_queue_acknowledges_nothing(self):
        client, name = self.client(), {"transaction": "t"}
        self.does(client, "SEND", JOBS, b"job")
        client.send("SUBSCRIBE", {**JOBS, "id": "s", "ack": "client"})
        client.send("BEGIN", name)
        client.send("ACK", {"id": client.read().headers["ack"], **name})
        client.send("SEND", {"destination": "/amq/queue/no", **name}, b"result")
        self.fails(client.ask("COMMIT", name), "not_found")
        client = self.client()
        client.send("SUBSCRIBE", JOBS)
        self.assertEqual(b"job", client.read().body)

    def test_a_mistake_keeps_the_connection_and_a_refusal_ends_it(self):
        client = self.client()
        self.fails(client.ask("SEND", {"destination": "/queue/a/b"}), "Invalid destination")
        self.fails(client.ask("SEND", {"destination": "q" * 256}), "Invalid destination")
        self.fails(client.ask("SEND", {"destination": "/queue/a\nb"}), "Invalid destination")
        self.fails(client.ask("SEND", {**JOBS, "priority": "high"}), "Processing error")
        self.fails(client.ask("UNSUBSCRIBE", {"id": "none"}), "No subscription found")
        full = {**JOBS, "x-max-length": 1}
        self.done(201, "PUT", "/policies/%2F/p",
                  {"pattern": "jobs", "definition": {"overflow": "reject-publish"}})
        self.does(client, "SEND", full, b"1")
        self.fails(client.ask("SEND", full, b"2"), "Message rejected")
        self.assertIsNone(client.read())

    def test_a_rejection_follows_the_receipts_of_earlier_messages(self):
        self.done(201, "PUT", "/queues/%2F/jobs", {"durable": True, "arguments": {
            "x-max-length": 3, "x-overflow": "reject-publish"}})
        client = self.client()
        head = {"destination": "/amq/queue/jobs", "persistent": True}
        client.write(b"".join(encode("SEND", {**head, "receipt": name}, b"x") for name in "abcde"))
        frames = [(one.command, one.headers["receipt-id"]) for one in iter(client.read, None)]
        self.assertEqual([*(("RECEIPT", name) for name in "abc"), ("ERROR", "d")], frames)

    def test_logins_and_permissions(self):
        self.add_user("reader", permissions=False)
        self.fails(self.open().ask("SEND", JOBS), "Illegal command")
        self.fails(self.open().login(login="guest", passcode="wrong"), "Bad CONNECT")
        self.fails(self.open().login(login="reader", passcode="pw"), "Bad CONNECT")
        self.done(201, "PUT", "/permissions/%2F/reader",
                  {"configure": ".*", "write": "", "read": ".*"})
        self.fails(self.client(login="reader", passcode="pw").ask("SEND", JOBS), "access_refused")

    def test_websocket_has_one_frame_per_message_and_text_only_for_utf_8(self):
        client = self.open("http/web-stomp", subprotocols=["v10.stomp", "v12.stomp"])
        self.assertEqual("v12.stomp", client.web.subprotocol)
        client.login()
        self.does(client, "SUBSCRIBE", {**JOBS, "id": "s"})
        for body, opcode in (("é".encode() * 200_000, ABNF.OPCODE_TEXT),
                             (b"\xff", ABNF.OPCODE_BINARY)):
            data = encode("SEND", JOBS, body)
            client.web.send_frame(ABNF.create_frame(data[:9], ABNF.OPCODE_BINARY, 0))
            client.web.ping()
            client.web.send_frame(ABNF.create_frame(data[9:], ABNF.OPCODE_CONT, 1))
            self.assertTrue(client.receive().endswith(b"\n\n" + body + b"\0\n"))
            self.assertEqual(opcode, client.opcode)
        self.does(client, "DISCONNECT")
        self.assertIsNone(client.read())


@needs_own_broker
class Durability(StompCase):
    durable = True

    def test_a_durable_subscription_keeps_what_had_a_receipt_through_a_kill(self):
        topic = {"destination": "/topic/d", "id": "s5", "durable": True, "auto-delete": False}
        client = self.client()
        self.does(client, "SUBSCRIBE", topic)
        self.does(client, "UNSUBSCRIBE", {"id": "s5"})
        self.does(client, "SEND", {"destination": "/topic/d", "persistent": True}, b"kept")
        self.broker.kill()
        self.broker.start()
        # RabbitMQ gives the queue this name too.
        self.assertEqual(1, self.ready("stomp-subscription-9BqOvE-MMckLGp0mQ30MKg"))
        client = self.client()
        client.send("SUBSCRIBE", topic)
        self.assertEqual(b"kept", client.read().body)
        self.does(client, "UNSUBSCRIBE", topic)
        self.assertEqual([], self.get("/queues"))


@needs_own_broker
class Failover(unittest.TestCase):
    def test_a_subscriber_stays_when_the_node_of_its_queue_dies(self):
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="leveret-stomp-"))
        cluster = self.enterContext(closing(Cluster(Path(directory), 3, 3, replicate="durable")))
        for node in cluster.nodes:
            node.settings += [*LISTENERS, "publisher_nack_timeout=0"]
        cluster.start()
        cluster.await_ready()
        cluster.await_streams()
        sender, receiver = (self.enterContext(closing(RawStomp(node.broker.ports["stomp"])))
                            for node in cluster.nodes[:2])
        for client in (sender, receiver):
            self.assertEqual("CONNECTED", client.login().command)

        def online():
            url = f"http://127.0.0.1:{cluster.nodes[1].broker.http_port}"
            return request(url, "GET", "/api/queues/%2F/jobs", None,
                           {"Authorization": basic("guest", "guest")})[1].get("online", ())

        job = {**JOBS, "persistent": True}
        self.assertEqual("RECEIPT", sender.ask("SEND", job, b"1").command)
        receiver.send("SUBSCRIBE", {**JOBS, "id": "s", "ack": "client-individual"})
        first = receiver.read()
        await_true(lambda: len(online()) == 3, lambda: f"the replicas are {online()}")
        cluster.nodes[0].broker.kill()
        receiver.send("ACK", {"id": first.headers["ack"]})
        receiver.send("SEND", job, b"2")
        # A failover may repeat a delivery.
        later = next(frame for frame in iter(receiver.read, None) if frame.body != b"1")
        self.assertEqual([b"1", b"2"], [first.body, later.body])


class Kit(KitCase):
    def client(self, key):
        client = RawStomp(urlsplit(self.kit[key]).port, key.startswith("web"))
        self.addCleanup(client.close)
        self.assertEqual("CONNECTED", client.login().command)
        return client

    def test_the_record_and_the_clock(self):
        self.start()
        client = self.client("web_stomp_url")
        self.assertEqual("RECEIPT", client.ask("SEND", {**JOBS, "expiration": 3_600_000}).command)
        self.post("/test/clock", advance_ms=3_600_001, timeout_ms=LONG_MS)
        self.assertEqual([], self.drain())
        events = self.post("/test/events", protocol="stomp")["events"]
        self.assertCountEqual(["connect", "declare", "publish", "confirm"],
                              [event["kind"] for event in events])

    def test_faults(self):
        self.start()
        self.post("/test/faults", do="nack", times=1)
        self.assertEqual("Message rejected",
                         self.client("stomp_url").ask("SEND", JOBS).headers["message"])
        client = self.client("web_stomp_url")
        self.post("/test/faults", do="cut")
        self.assertIsNone(client.read())

    def test_mqtt_reaches_stomp_and_is_recorded_without_its_tables(self):
        self.start()
        client = self.client("stomp_url")
        client.ask("SUBSCRIBE", {"destination": "/topic/room.*", "id": "s"})
        for key, transport in (("mqtt_url", "tcp"), ("web_mqtt_url", "websockets")):
            device = paho.mqtt.client.Client(key, transport=transport)
            device.ws_set_options("/ws")
            device.connect("127.0.0.1", urlsplit(self.kit[key]).port)
            device.loop_start()
            self.addCleanup(device.loop_stop)
            self.addCleanup(device.disconnect)
            device.publish("room/1", b"warm", qos=1, retain=True).wait_for_publish(HANGS_S)
            self.assertEqual(b"warm", client.read().body)
            events = self.post("/test/events", protocol="mqtt", connection=key, kind="publish")
            self.assertEqual(["amq.topic"], [event["exchange"] for event in events["events"]])
        listing = subprocess.run(
            [LEVERET, "ctl", "--data-dir", self.kit["nodes"][0]["ctl_dir"], "--silent",
             "list_web_mqtt_connections", "client_id"], capture_output=True, text=True, check=True)
        self.assertEqual("web_mqtt_url\n", listing.stdout)

    def test_urls(self):
        self.start("--set", "mqtt.enabled=false", "--tls")
        self.assertEqual(["stomps", "wss", "", ""], [
            urlsplit(self.kit[f"{name}_url"]).scheme
            for name in ("stomp", "web_stomp", "mqtt", "web_mqtt")])


if __name__ == "__main__":
    main()
