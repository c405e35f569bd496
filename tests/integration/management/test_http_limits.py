"""What clients of the HTTP API may make the broker hold, and what is said."""

import http.client
import json
import socket
import struct

from leveret_broker import main, needs_own_broker
from management_api import ManagementCase, basic
from raw_amqp import (
    FRAME_BODY,
    FRAME_HEADER,
    RawConnection,
    frame,
    long_string,
    method,
    short_string,
)

MEBIBYTE = 1024 * 1024


@needs_own_broker
class HttpMemoryTest(ManagementCase):
    # HTTP clients may take 16 MiB together.
    settings = ("management.tcp.port=0",
                "total_memory_available_override_value=64MB")

    def test_json_that_grows_is_refused_by_name(self):
        body = '{"arguments":{"a":[' + "0," * (2 * MEBIBYTE) + "0]}}"
        answer = self.done(413, "PUT", "/queues/%2F/q", raw=body)
        self.assertIn("vm_memory_high_watermark", answer.json["reason"])
        self.assertIn("16777216 bytes", answer.json["reason"])
        self.assertEqual([], self.get("/queues"))

    def test_a_body_is_not_read_before_its_sender_is_known(self):
        self.add_user("m", "management", permissions=False)
        client = socket.create_connection(
            ("127.0.0.1", self.broker.http_port))
        self.addCleanup(client.close)
        client.sendall(
            b"PUT /api/queues/%2F/q HTTP/1.1\r\nHost: x\r\nContent-Length: "
            b"10000000\r\nAuthorization: " + basic("m", "pw").encode() +
            b"\r\n\r\n")
        # Nothing of the body was sent.
        answer = http.client.HTTPResponse(client)
        answer.begin()
        self.assertEqual(401, answer.status)
        self.assertEqual("User not authorised to access virtual host",
                         json.load(answer)["reason"])

    def test_lists_that_nobody_reads_leave_room_for_others(self):
        count = 2000
        channel = self.connect().channel()
        for number in range(count):
            channel.queue_declare(f"q{number:04}")
        # More than there is room for, if they were made at once.
        request = (
            b"GET /api/queues HTTP/1.1\r\nHost: x\r\nAuthorization: " +
            basic("guest", "guest").encode() + b"\r\n\r\n")
        clients = []
        for _ in range(40):
            client = socket.socket()
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            self.addCleanup(client.close)
            client.connect(("127.0.0.1", self.broker.http_port))
            client.sendall(request)
            clients.append(client)
        for path in ("/queues", "/queues?sort=name"):
            names = [queue["name"] for queue in self.get(path)]
            self.assertEqual(
                [f"q{number:04}" for number in range(count)], names)
        # They get it when they want it.
        answer = http.client.HTTPResponse(clients[0])
        answer.begin()
        self.assertEqual("chunked", answer.headers["transfer-encoding"])
        self.assertEqual(count, len(json.load(answer)))

    def test_many_messages_come_in_parts(self):
        channel = self.connect().channel()
        channel.queue_declare("q")
        channel.confirm_delivery()
        bodies = [bytes([65 + number]) * MEBIBYTE for number in range(5)]
        for body in bodies:
            channel.basic_publish("", "q", body)
        got = self.done(200, "POST", "/queues/%2F/q/get", {
            "count": 9, "ackmode": "ack_requeue_true", "encoding": "auto"})
        # A difference would be printed whole.
        self.assertTrue(
            bodies == [one["payload"].encode() for one in got.json])


@needs_own_broker
class PatternTest(ManagementCase):
    def test_repeats_inside_repeats_match_in_time(self):
        channel = self.connect().channel()
        names = ["a" * 200 + f"!{number}" for number in range(50)]
        names.append("a" * 200)
        for name in names:
            channel.queue_declare(name)
        self.done(201, "PUT", "/policies/%2F/p",
                  {"pattern": "(a+)+$", "definition": {"max-length": 7}})
        self.assertEqual([names[-1]], [
            queue["name"] for queue in self.get("/queues")
            if queue["policy"] == "p"])

    def test_what_would_take_too_long_is_refused_when_it_is_set(self):
        costly = "^(?!x)(a+)+$"
        answer = self.done(400, "PUT", "/policies/%2F/p", {
            "pattern": costly, "definition": {"max-length": 7}})
        self.assertIn("more than 13750 ways", answer.json["reason"])
        self.add_user("u")
        rights = {"configure": costly, "write": "", "read": ""}
        answer = self.done(400, "PUT", "/permissions/%2F/u", rights)
        self.assertIn("more than 13750 ways", answer.json["reason"])


def nested(levels):
    """A table of so many tables inside each other."""
    inside = b""
    for _ in range(levels):
        inside = short_string("a") + b"F" + long_string(inside)
    return long_string(inside)


@needs_own_broker
class NestingTest(ManagementCase):
    def publish(self, levels):
        connection = RawConnection(self.broker.host_port)
        self.addCleanup(connection.socket.close)
        connection.send(
            method(1, 60, 40, b"\0\0" + short_string("") +
                   short_string("q") + b"\0") +
            frame(FRAME_HEADER, 1, struct.pack(
                ">HHQH", 60, 0, 1, 0x2000) + nested(levels)) +
            frame(FRAME_BODY, 1, b"x") +
            method(1, 50, 10, b"\0\0" + short_string("q") + b"\1" +
                   long_string(b"")))
        return connection.read_frame().payload

    def test_a_thousand_levels_come_through(self):
        self.done(201, "PUT", "/queues/%2F/q", {})
        self.assertTrue(
            self.publish(1000).startswith(struct.pack(">HH", 50, 11)))
        got = self.done(200, "POST", "/queues/%2F/q/get", {
            "count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"})
        self.assertEqual(1000, got.text.count('{"a":'))

        deep = '{"a":' * 1000 + "{}" + "}" * 1000
        path = "/queues/%2F/deep"
        self.done(201, "PUT", path, raw='{"arguments":' + deep + "}")
        self.assertEqual(1000, self.ask("GET", path).text.count('{"a":'))

    def test_more_are_refused_with_the_limit(self):
        self.done(201, "PUT", "/queues/%2F/q", {})
        self.assertIn(b"NOT_ALLOWED - field table nests deeper than the limit "
                      b"of 1024 levels", self.publish(1024))
        deep = '{"a":' * 1030 + "{}" + "}" * 1030
        answer = self.done(400, "PUT", "/queues/%2F/deep",
                           raw='{"arguments":' + deep + "}")
        self.assertIn("deeper than the limit of 1024 levels",
                      answer.json["reason"])

    def test_a_long_key_inside_a_table_is_refused(self):
        arguments = {"arguments": {"a": {"k" * 256: 1}}}
        answer = self.done(400, "PUT", "/queues/%2F/q", arguments)
        self.assertIn("a key is longer than 255 bytes",
                      answer.json["reason"])


if __name__ == "__main__":
    main()
