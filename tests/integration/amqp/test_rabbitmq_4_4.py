"""The arguments, keys and routes that RabbitMQ 4.3 and 4.4 have added."""

import base64
import hashlib
import http.client

from pika.exceptions import ChannelClosedByBroker

import mqtt_wire
from leveret_broker import main, needs_own_broker
from management_api import ManagementCase, basic
from polling import await_true
from stream_clients import STREAM, TRACKED, Reader, append, declare

PBKDF2 = "rabbit_password_hashing_pbkdf2_sha256"
SHOVEL = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}


@needs_own_broker
class Arguments(ManagementCase):
    durable = True

    def is_refused(self, code, arguments, name=""):
        with self.assertRaises(ChannelClosedByBroker) as raised:
            self.connect().channel().queue_declare(name, durable=True, arguments=arguments)
        self.assertEqual(code, raised.exception.reply_code)

    def test_a_generated_name_has_the_requested_prefix(self):
        channel = self.connect().channel()
        for prefix, start in (("shop", "shop-"), ("x" * 64, "x" * 64 + "-"), ("", "amq.gen-"),
                              (7, "amq.gen-")):
            name = channel.queue_declare("", arguments={"x-name-prefix": prefix}).method.queue
            self.assertTrue(name.startswith(start), name)
            self.assertEqual({}, self.get(f"/queues/%2F/{name}")["arguments"])
        self.is_refused(406, {"x-name-prefix": "x" * 65})
        self.is_refused(403, {"x-name-prefix": "amq.rabbitmq.reply-to.a"})

    def test_a_stream_begins_at_its_initial_offset(self):
        first = 2**62 - 1
        offsets = list(range(first, first + 5))
        connection = self.connect()
        declare(connection, arguments={"x-stream-initial-offset": first})
        reader = Reader(connection, "next", TRACKED, tag="t")
        append(connection, offsets)
        self.assertEqual(offsets[:2], reader.numbers(2))
        connection.close()
        self.broker.stop()
        self.broker.start()
        connection = self.connect()
        self.assertEqual(offsets[2:], Reader(connection, None, TRACKED, tag="t").numbers(3))
        for start, wanted in (("first", offsets), (0, offsets), (first + 3, offsets[3:])):
            self.assertEqual(wanted, Reader(connection, start).numbers(len(wanted)))
        shown = self.get("/queues/%2F/s")
        self.assertEqual((first, first + 5), (shown["first_offset"], shown["next_offset"]))
        peeked = self.done(200, "POST", "/queues/%2F/s/peek", {"from": first + 1, "count": 2}).json
        self.assertEqual(offsets[1:3], [one["position"] for one in peeked["messages"]])
        self.assertEqual((first + 3, first + 5), (peeked["next"], peeked["end"]))
        for name, offset in (("s", 1), ("new", -1), ("new", first + 1)):
            self.is_refused(406, STREAM | {"x-stream-initial-offset": offset}, name)

    def test_a_consumer_has_its_own_timeout(self):
        connection = self.connect()
        patient, hasty = connection.channel(), connection.channel()
        for channel, queue, arguments, timeout in (
                (patient, "a", {"x-consumer-timeout": 1}, 3_600_000), (hasty, "b", {}, 50)):
            channel.queue_declare(queue, arguments=arguments)
            channel.basic_publish("", queue, b"")
            channel.basic_consume(queue, lambda *_: None, arguments={"x-consumer-timeout": timeout})
        with self.assertRaisesRegex(ChannelClosedByBroker, "Timeout value used: 50 ms"):
            hasty.start_consuming()
        with self.assertRaisesRegex(ChannelClosedByBroker, "invalid arg 'x-consumer-timeout'"):
            patient.basic_consume("a", lambda *_: None, arguments={"x-consumer-timeout": -1})

    def test_an_export_is_imported(self):
        policy = {"pattern": "", "apply-to": "quorum_queues", "priority": 0,
                  "definition": {"delayed-retry-type": "all", "member-placement-tag": "zone"}}
        self.done(204, "POST", "/definitions", {"rabbit_version": "4.4.2", "parameters": [
            {"vhost": "/", "component": "operator_policy", "name": "o", "value": policy},
            {"vhost": "/", "component": "shovel", "name": "s",
             "value": SHOVEL | {"src-delete-after-duration": 60}}]})
        self.assertEqual(policy["definition"], self.get("/operator-policies/%2F/o")["definition"])
        self.broker.await_log("cannot run: src-delete-after-duration is not supported")


@needs_own_broker
class Keys(ManagementCase):
    def restart(self, *settings):
        self.broker.stop()
        self.broker.settings = [*self.settings, *settings]
        self.broker.start()

    def test_new_passwords_get_the_configured_hash(self):
        self.restart("password_hashing_module=rabbit_password_hashing_sha512",
                     "default_users.app.password=pw")
        self.add_user("ann", "management")
        self.done(204, "POST", "/definitions", {"users": [{"name": "bob", "password": "pw"}]})
        self.assertEqual(["rabbit_password_hashing_sha512"] * 4,
                         [user["hashing_algorithm"] for user in self.get("/users")])
        self.get("/whoami", user="ann", password="pw")

    def test_pbkdf2(self):
        self.restart(f"password_hashing_module={PBKDF2}")
        made = self.done(200, "POST", "/auth/hash_password", {"password": "pw"}).json["ok"]
        salt, key = base64.b64decode(made)[:16], base64.b64decode(made)[16:]
        self.assertEqual(hashlib.pbkdf2_hmac("sha256", b"pw", salt, 600_000), key)
        self.done(204, "POST", "/definitions", {"users": [
            {"name": "ann", "password_hash": made, "hashing_algorithm": PBKDF2,
             "tags": ["management"]}, {"name": "bob", "password": "pw"}]})
        self.assertEqual(PBKDF2, self.get("/users/bob")["hashing_algorithm"])
        self.get("/whoami", user="ann", password="pw")
        self.get("/whoami", 401, user="ann", password="other")
        self.done(401, "POST", "/auth/hash_password", {"password": "x"}, user="ann", password="pw")
        self.done(400, "POST", "/auth/hash_password", {"password": 1})

    def test_parameters_are_limited_in_number_and_size(self):
        self.restart("runtime_parameters.limits.shovel=1", "runtime_parameters.limits.federation=0",
                     "runtime_parameters.limits.policy=1", "policies.max_name_length=4",
                     "policies.max_definition_size=40",
                     "runtime_parameters.global.max_name_length=4",
                     "runtime_parameters.global.max_value_size=9")
        policy = {"pattern": "", "definition": {"max-length": 1}}
        for status, path, body in (
                (201, "/parameters/shovel/%2F/a", {"value": SHOVEL}),
                (204, "/parameters/shovel/%2F/a", {"value": SHOVEL}),
                (400, "/parameters/shovel/%2F/b", {"value": SHOVEL}),
                (400, "/parameters/federation-upstream/%2F/u", {"value": {"uri": "amqp://"}}),
                (400, "/policies/%2F/longer", policy),
                (400, "/policies/%2F/p", policy | {"definition": {"alternate-exchange": "x" * 40}}),
                (201, "/policies/%2F/p", policy), (400, "/policies/%2F/q", policy),
                (400, "/global-parameters/longer", {"value": 1}),
                (400, "/global-parameters/g", {"value": "x" * 9}),
                (201, "/global-parameters/g", {"value": 1})):
            self.done(status, "PUT", path, body)
        answer = self.done(400, "POST", "/definitions", {"parameters": [
            {"vhost": "/", "component": "shovel", "name": "c", "value": SHOVEL}]})
        self.assertIn("component shovel is limited to 1", answer.text)

    def test_transactions_and_requests_for_messages_are_limited(self):
        self.restart("channel_tx_message_max=3", "management.polling_consumer.max_messages=3",
                     "management.polling_consumer.max_payload_bytes=8")
        channel = self.connect().channel()
        channel.queue_declare("q")
        channel.tx_select()
        with self.assertRaisesRegex(ChannelClosedByBroker, "maximum of 3 uncommitted"):
            for count in (3, 4):
                for _ in range(count):
                    channel.basic_publish("", "q", b"body")
                channel.tx_commit()
        get = {"ackmode": "ack_requeue_false", "encoding": "auto"}
        self.done(400, "POST", "/queues/%2F/q/get", get | {"count": 4})
        for wanted in (2, 1):
            answer = self.done(200, "POST", "/queues/%2F/q/get", get | {"count": 3})
            self.assertEqual(wanted, len(answer.json))

    def test_connections_are_limited_by_protocol_and_by_port(self):
        self.restart("mqtt.listeners.tcp.1=127.0.0.1:0", "mqtt.max_connections=1",
                     "management.tcp.max_connections=1")
        self.connect()
        for client_id, code in (("a", 0), ("b", 0x97)):
            client = mqtt_wire.Connection(self.broker.ports["mqtt"], level=5)
            self.addCleanup(client.close)
            self.assertEqual(code, client.connect(client_id)[1])
        self.connect()

        def is_served(connection):
            self.addCleanup(connection.close)
            try:
                connection.request("GET", "/api/whoami",
                                   headers={"Authorization": basic("guest", "guest")})
                return bool(connection.getresponse().read())
            except ConnectionError:
                return False

        def dial():
            return http.client.HTTPConnection("127.0.0.1", self.broker.http_port)

        first = dial()
        self.assertEqual([True, False, True], [is_served(one) for one in (first, dial(), first)])
        first.close()
        await_true(lambda: is_served(dial()))


if __name__ == "__main__":
    main()
