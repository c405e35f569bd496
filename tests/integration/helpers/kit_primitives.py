"""A case with a test broker, and short calls of its record, settle, clock and faults."""

from contextlib import suppress
from urllib.parse import urlsplit

import pika
from pika.exceptions import AMQPError

from kit_case import LONG_MS, KitCase
from raw_amqp import RawConnection, entry, long_string


class PrimitivesCase(KitCase):
    options = ()

    def setUp(self):
        super().setUp()
        self.start(*self.options)

    def url(self, node=0):
        return self.kit["nodes"][node]["amqp_url"]

    def connect(self, name="test", node=0):
        parameters = pika.URLParameters(self.url(node))
        parameters.client_properties = {"connection_name": name}
        connection = pika.BlockingConnection(parameters)

        def close():
            with suppress(AMQPError):
                connection.close()

        self.addCleanup(close)
        return connection

    def raw(self, name="raw", node=0, capabilities=(), channel=True):
        flags = b"".join(entry(one, b"t", b"\x01") for one in capabilities)
        connection = RawConnection(urlsplit(self.url(node)).netloc.split("@")[1], properties=[
            entry("connection_name", b"S", long_string(name)),
            entry("capabilities", b"F", long_string(flags))], channel=channel)
        connection.socket.settimeout(LONG_MS / 1000)
        self.addCleanup(connection.socket.close)
        return connection

    def declare(self, name, **arguments):
        """Declares a durable queue. `message_ttl` stands for `x-message-ttl`."""
        arguments = {"x-" + key.replace("_", "-"): value for key, value in arguments.items()}
        status, reply = self.ask("PUT", f"/api/queues/%2F/{name}",
                                 {"durable": True, "arguments": arguments})
        self.assertLess(status, 300, reply)

    def publish(self, routing_key, *bodies, exchange="amq.default", **properties):
        for body in bodies:
            self.post(f"/api/exchanges/%2F/{exchange}/publish", routing_key=routing_key,
                      properties={"delivery_mode": 2, **properties}, payload=body,
                      payload_encoding="string")

    def events(self, kind=None, **where):
        return self.post("/test/events", kind=kind, timeout_ms=LONG_MS, **where)["events"]

    def expect(self, kind, **where):
        return self.events(kind, count=1, **where)[0]

    def bodies(self, kind, **where):
        return [event["body"] for event in self.events(kind, **where)]

    def settle(self, **options):
        self.post("/test/settle", timeout_ms=LONG_MS, **options)

    def refusal(self, path, **body):
        """Returns the error and the reason of a call that must fail."""
        status, reply = self.ask("POST", path, body)
        self.assertGreaterEqual(status, 400, reply)
        return f"{reply['error']}: {reply['reason']}"

    def assert_busy(self, pattern, **options):
        self.assertRegex(self.refusal("/test/settle", timeout_ms=0, **options),
                         "^timeout: .*" + pattern)

    def freeze(self):
        return self.post("/test/clock", freeze=True)["now_ms"]

    def advance(self, milliseconds, **options):
        return self.post("/test/clock", advance_ms=milliseconds, timeout_ms=LONG_MS, **options)

    def fault(self, do, **rule):
        return self.post("/test/faults", do=do, **rule)["id"]

    def release(self, rule):
        status, reply = self.ask("DELETE", f"/test/faults/{rule}")
        self.assertEqual(200, status, reply)
        return reply

    def report(self):
        return self.ask("GET", "/test/report")[1]

    def ready(self):
        """Returns the number of ready messages of each queue."""
        return {queue["name"]: queue["ready"] for queue in self.report()["queues"]}

    def assert_has(self, event, **fields):
        self.assertEqual(fields, {key: event.get(key) for key in fields})
