"""The connection of an HTTP service's user ends while its commands still need a permission."""

import contextlib
import socket
import struct

from pika.frame import Method
from pika.spec import Basic, Queue, Tx

import mqtt_wire
from cluster_nodes import SECRET, PortHolder
from leveret_broker import main
from link_peers import PERSISTENT, depth
from login_case import BOTH, LoginCase
from polling import eventually
from raw_amqp import RawConnection, method, publish_bytes
from raw_stomp import RawStomp, encode


def transaction(tag):
    """Publishes a result with a routing key of its own, and acknowledges the job."""
    return (publish_bytes("amq.topic", f"result.{tag}", b"result") +
            method(1, 60, 80, struct.pack(">QB", tag, False)) + method(1, 90, 20))


class ClosesCase(LoginCase):
    settings = ()

    def setUp(self):
        super().setUp()
        self.start(*self.http_service(), *BOTH, *self.settings, "auth_cache.cache_ttl=0",
                   "mqtt.listeners.tcp.1=127.0.0.1:0", "stomp.listeners.tcp.1=127.0.0.1:0")
        self.channel = self.connect().channel()
        self.channel.confirm_delivery()
        for queue in ("jobs", "results"):
            self.channel.queue_declare(queue, durable=True)
        self.channel.queue_bind("results", "amq.topic", "#")

    def restart(self):
        self.channel.connection.close()
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        self.channel = self.connect().channel()

    def depths(self):
        return [depth(self.channel, queue) for queue in ("jobs", "results")]

    def consumer(self, **options):
        client = RawConnection(self.broker.host_port, "bob", "pw-bob")
        self.addCleanup(client.socket.close)
        client.consume("jobs", **options)
        return client

    def worker(self, job_count):
        client = self.consumer()
        client.call(90, 10, b"", 11)
        for _ in range(job_count):
            self.channel.basic_publish("", "jobs", b"job", PERSISTENT)
            client.read_delivery()
        return client

    def send_unanswered(self, client, data, check="topic"):
        earlier = self.service.count(check)
        self.service.holds = lambda kind, fields: kind == check
        client.send(data)
        eventually(lambda: self.service.count(check) > earlier)

    def device(self, will_delay_s, topic="gone"):
        """Connects with a will, and waits until the broker has forgotten its permissions."""
        client = mqtt_wire.Connection(self.broker.ports["mqtt"], level=5)
        self.addCleanup(client.close)
        will = mqtt_wire.Message(topic, "will", 1, properties={"will-delay": will_delay_s})
        self.assertEqual((False, 0), client.connect(
            "device", will=will, login=("bob", "pw-bob"), properties={"session-expiry": 3600}))
        # A session reuses a checked route for a second, even without a cache.
        self.channel.connection.sleep(1.2)
        return client

    def end_after_forbidden_publish(self, client):
        self.send_unanswered(client, client.publish_bytes(mqtt_wire.Message("no", "data")))
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(b"", client.socket.recv(1))
        self.service.released.set()

    def end_after_blocked_publish(self, client):
        self.ctl("set_disk_free_limit", "1000000GB")
        self.broker.await_log("disk alarm set")
        client.send(client.publish_bytes(mqtt_wire.Message("state", "data", 1, packet_id=1)))
        eventually(lambda: "blocked" in [one["state"] for one in self.get("/connections")])
        client.close()
        eventually(lambda: len(self.get("/connections")) == 1)
        self.ctl("set_disk_free_limit", "1MB")


class Closes(ClosesCase):
    def test_an_orderly_stop_publishes_the_will(self):
        self.device(will_delay_s=0)
        self.restart()
        self.assertEqual([0, 1], self.depths())
        self.assertIsNone(self.get("/mqtt/clients/%2F/device")["will"])

    def test_an_orderly_stop_drops_a_will_whose_permission_was_withdrawn(self):
        self.broker.settings.remove("auth_backends.2=http")
        self.broker.settings += ["auth_backends.2.authn=http", "auth_backends.2.authz=internal"]
        self.restart()
        self.ctl("add_user", "bob", "unused")
        self.ctl("set_permissions", "bob", ".*", ".*", ".*")
        self.device(will_delay_s=0)
        self.ctl("set_permissions", "bob", ".*", "^$", ".*")
        self.restart()
        self.assertEqual([0, 0], self.depths())

    def test_a_device_needs_no_queues_if_the_service_refuses_them_in_an_unknown_form(self):
        self.service.answer = lambda kind, fields: (
            (404, "") if fields.get("resource") == "queue" else "allow")
        self.device(will_delay_s=1)

    def test_a_login_that_is_refused_in_an_unknown_form_is_not_told_to_try_again(self):
        long_page = "x" * 30_000
        for reply, code in (((404, ""), 4), ((403, long_page), 4), ((503, long_page), 3)):
            self.service.answer = lambda kind, fields, reply=reply: reply
            self.assertEqual(code, self.mqtt_code("device", "bob", "wrong"))
        for redirect in (lambda path: (302, "other://127.0.0.1/"), lambda path: (302, path)):
            self.service.redirect = redirect
            self.assertEqual(4, self.mqtt_code("device", "bob", "wrong"))

    def test_a_delayed_will_is_published(self):
        self.device(will_delay_s=1).close()
        eventually(self.depths, lambda found: found == [0, 1])

    def test_a_delayed_will_is_dropped_if_its_permission_was_withdrawn(self):
        # The refusal quotes the topic, which imitates the text of an outage.
        client = self.device(will_delay_s=1, topic="it returned an error: timeout")
        self.service.answer = lambda kind, fields: "deny" if kind == "topic" else "allow"
        client.close()
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_a_delayed_will_is_dropped_if_the_service_refuses_it_when_it_is_due(self):
        self.device(will_delay_s=3).close()
        eventually(lambda: "due_at" in self.get("/mqtt/clients/%2F/device")["will"])
        self.service.answer = lambda kind, fields: "deny" if kind == "topic" else "allow"
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_a_will_is_published_while_the_service_fails(self):
        for count, will_delay_s in enumerate((0, 1), 1):
            self.service.answer = lambda kind, fields: "allow"
            client = self.device(will_delay_s)
            self.service.answer = lambda kind, fields: (503, "")
            self.ctl("clear_auth_backend_cache")
            client.close()
            eventually(self.depths, lambda found, count=count: found == [0, count])
            self.service.answer = lambda kind, fields: "allow"
            with contextlib.closing(mqtt_wire.Connection(self.broker.ports["mqtt"])) as cleaner:
                cleaner.connect("device", login=("bob", "pw-bob"))

    def test_a_delayed_will_is_dropped_after_a_refusal_in_an_unknown_form(self):
        client = self.device(will_delay_s=1)
        self.service.answer = lambda kind, fields: (404, "")
        client.close()
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_a_will_behind_a_forbidden_publish_is_published(self):
        self.end_after_forbidden_publish(self.device(will_delay_s=0))
        eventually(self.depths, lambda found: found == [0, 1])

    def test_a_forbidden_will_behind_a_forbidden_publish_is_dropped(self):
        client = self.device(will_delay_s=0)
        self.service.answer = lambda kind, fields: "deny" if kind == "topic" else "allow"
        self.end_after_forbidden_publish(client)
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_a_will_behind_a_blocked_publish_is_published(self):
        self.end_after_blocked_publish(self.device(will_delay_s=0))
        eventually(lambda: self.channel.basic_get("results")[2] == b"will")

    def test_a_forbidden_will_behind_a_blocked_publish_is_dropped(self):
        client = self.device(will_delay_s=0)
        self.service.answer = lambda kind, fields: "deny"
        self.end_after_blocked_publish(client)
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_an_exit_that_drops_a_purge_keeps_the_ack_behind_it(self):
        self.channel.queue_declare("other", durable=True)
        self.channel.basic_publish("", "jobs", b"job", PERSISTENT)
        client = self.consumer()
        client.read_delivery()
        purges = [Queue.Purge(queue=name, nowait=True) for name in ("results", "other")]
        self.send_unanswered(
            client, b"".join(Method(1, one).marshal() for one in (*purges, Basic.Ack(1))),
            "resource")
        client.socket.shutdown(socket.SHUT_WR)
        self.assertRaises(ConnectionError, client.read_frame)
        self.service.released.set()
        eventually(lambda: len(self.get("/connections")) == 1)
        self.assertEqual([0, 0], self.depths())

    def test_a_stop_that_drops_the_declaration_for_a_result_keeps_its_job(self):
        client = self.worker(1)
        # After this publish, the result needs no check of its own.
        client.send(publish_bytes("", "new", b"unroutable"))
        client.call(90, 20, b"", 21)
        declaration = Queue.Declare(queue="new", durable=True, nowait=True)
        self.send_unanswered(
            client, Method(1, declaration).marshal() + publish_bytes("", "new", b"result") +
            Method(1, Basic.Ack(1)).marshal() + Method(1, Tx.Commit()).marshal(), "resource")
        self.restart()
        self.assertEqual([1, 0], self.depths())

    def test_a_stop_that_drops_a_result_keeps_its_job(self):
        self.send_unanswered(self.worker(1), transaction(1))
        self.restart()
        self.assertEqual([1, 0], self.depths())

    def test_pipelined_transactions_before_the_end_of_the_socket_are_complete(self):
        client = self.worker(3)
        self.send_unanswered(client, transaction(1) + transaction(2) + transaction(3))
        client.socket.shutdown(socket.SHUT_WR)
        self.service.released.set()
        eventually(self.depths, lambda found: found == [0, 3])

    def test_a_stomp_send_to_a_new_queue_needs_no_receipt(self):
        client = RawStomp(self.broker.ports["stomp"])
        self.addCleanup(client.close)
        client.login(login="bob", passcode="pw-bob")
        client.write(encode("SEND", {"destination": "/queue/new", "persistent": True}, b"x") +
                     encode("DISCONNECT", {}))
        client.close()
        eventually(lambda: self.ask("GET", "/queues/%2F/new").json.get("messages"))

    def test_a_closed_connection_consumes_nothing_while_its_publish_waits(self):
        client = self.consumer(no_ack=True)
        self.send_unanswered(client, publish_bytes("amq.topic", "result", b"result"))
        client.socket.shutdown(socket.SHUT_WR)
        self.assertRaises(ConnectionError, client.read_frame)
        self.channel.basic_publish("", "jobs", b"job")
        self.service.released.set()
        self.assertEqual([1, 1], eventually(self.depths, lambda found: found[1]))


class EndOfGroup(ClosesCase):
    """The service holds the checks of bob, while a shared subscription loses its last member."""

    GROUP = "$share/g/jobs"
    QUEUE = "mqtt-subscription-g/jobs-shared"
    UNSUBSCRIBE = mqtt_wire.packet(mqtt_wire.UNSUBSCRIBE, b"\0\1\0" + mqtt_wire.text(GROUP))

    def member(self, user, password):
        client = mqtt_wire.Connection(self.broker.ports["mqtt"], level=5)
        self.addCleanup(client.close)
        self.assertEqual((False, 0), client.connect(
            user, clean=False, login=(user, password), properties={"session-expiry": 3600}))
        return client

    def leave(self, member):
        member.send(self.UNSUBSCRIBE)
        member.expect(mqtt_wire.UNSUBACK)
        return self.QUEUE in [queue["name"] for queue in self.get("/queues")]

    def test_the_end_needs_no_answer_from_the_service(self):
        leaving = self.member("bob", "pw-bob")
        leaving.subscribe({self.GROUP: 1})
        # An AMQP client that looks at the queue is no member.
        self.assertEqual(0, depth(self.channel, self.QUEUE))
        self.service.holds = lambda kind, fields: True
        self.ctl("clear_auth_backend_cache")
        self.assertFalse(self.leave(leaving))

    def test_the_queue_stays_for_a_member_that_is_joining(self):
        leaving, joining = self.member("guest", "guest"), self.member("bob", "pw-bob")
        self.send_unanswered(joining, joining.subscribe_bytes({self.GROUP: 1}))
        leaving.subscribe({self.GROUP: 1})
        self.assertTrue(self.leave(leaving))
        self.service.released.set()
        self.assertEqual(1, joining.expect(mqtt_wire.SUBACK).body[-1])
        self.assertFalse(self.leave(joining))


class DelayedWillsInCluster(ClosesCase):
    """In a cluster, even of one node, the close first reads the record of its will."""

    def setUp(self):
        port = PortHolder()
        self.addCleanup(port.socket.close)
        self.settings = (f"cluster.listener=127.0.0.1:{port.number}", f"cluster.secret={SECRET}")
        super().setUp()

    def await_will(self):
        eventually(lambda: self.channel.basic_get("results")[2] == b"will")

    def test_the_will_survives_an_orderly_stop(self):
        self.device(will_delay_s=1)
        self.restart()
        self.await_will()

    def test_the_will_is_dropped_if_all_permissions_were_withdrawn(self):
        client = self.device(will_delay_s=1)
        self.service.answer = lambda kind, fields: "deny"
        client.close()
        eventually(lambda: self.get("/mqtt/clients/%2F/device")["will"] is None)
        self.assertEqual([0, 0], self.depths())

    def test_the_will_survives_a_forbidden_publish(self):
        self.end_after_forbidden_publish(self.device(will_delay_s=1))
        self.await_will()

    def test_the_will_survives_a_blocked_publish(self):
        self.end_after_blocked_publish(self.device(will_delay_s=1))
        self.await_will()


if __name__ == "__main__":
    main()
