"""`leveret ctl drain`: messages move from an old broker into this one, in
order, none lost and none changed.
"""

import json
import signal
import subprocess

import pika

import drain_rounds
import leveret_broker
from drain_rounds import Drain
from leveret_broker import BrokerCase, needs_own_broker
from polling import await_true
from raw_amqp import RawConnection

MARK = "x-leveret-moved-again"


@needs_own_broker
class Moving(BrokerCase):
    durable = True

    def setUp(self):
        super().setUp()
        self.old = drain_rounds.old_broker()
        self.addCleanup(self.end_old)
        self.address = drain_rounds.host_port(self.old)
        self.there = self.connect(self.old.address[1])
        self.here = self.connect(self.broker.port)

    def end_old(self):
        problem = self.old.stop()
        if problem:
            self.fail(problem)

    def connect(self, port):
        connection = pika.BlockingConnection(
            pika.ConnectionParameters("127.0.0.1", port, heartbeat=0)
        )
        self.addCleanup(lambda: connection.is_open and connection.close())
        return connection.channel()

    def declare(self, *queues, **options):
        for queue in queues:
            self.there.queue_declare(queue, durable=True)
            self.here.queue_declare(queue, durable=True, **options)

    def drain(self, *words):
        """(exit code, rows by name, standard error)."""
        code, out, errors = Drain(
            self.directory / "data", self.address, *words
        ).finish()
        return (
            code,
            {row["name"]: row for row in json.loads(out or "[]")},
            errors,
        )

    def bodies(self, channel, queue):
        bodies = []
        while True:
            method, properties, body = channel.basic_get(queue, auto_ack=True)
            if method is None:
                return bodies
            self.assertNotIn(MARK, properties.headers or {})
            bodies.append(body.decode())

    def test_messages_arrive_as_they_were(self):
        self.declare("tasks", "copies", "empty")
        self.here.queue_declare("new", durable=True)
        self.there.exchange_declare("orders", "topic")
        self.there.queue_bind("tasks", "orders", "order.*")
        properties = pika.BasicProperties(
            content_type="text/plain",
            content_encoding="utf-8",
            delivery_mode=2,
            priority=3,
            headers={
                "CC": ["copies"],
                "x-delay": 60000,
                "nested": {"a": [1, None, True]},
            },
            correlation_id="c",
            reply_to="r",
            expiration="3600000",
            message_id="m",
            timestamp=1700000000,
            type="t",
            user_id="guest",
            app_id="a",
        )
        body = b"0123456789" * 30000
        self.there.basic_publish("orders", "order.new", body, properties)
        self.there.basic_publish("", "tasks", b"", pika.BasicProperties())
        self.there.queue_purge("copies")
        code, rows, errors = self.drain()
        self.assertEqual(0, code, errors)
        self.assertEqual(
            {"name": "tasks", "moved": 2, "moved_again": 0}, rows["tasks"]
        )
        self.assertIn("queue 'new': the old broker has no such queue", errors)
        method, got, got_body = self.here.basic_get("tasks")
        self.assertEqual(
            ("orders", "order.new", False),
            (method.exchange, method.routing_key, method.redelivered),
        )
        self.assertEqual(properties, got)
        self.assertEqual(body, got_body)
        method, got, got_body = self.here.basic_get("tasks")
        self.assertEqual((b"", None), (got_body, got.headers))
        self.assertEqual([], self.bodies(self.here, "copies"))
        self.assertEqual(
            0,
            self.there.queue_declare(
                "tasks", passive=True
            ).method.message_count,
        )

    def test_a_pattern_chooses_queues(self):
        self.declare("a.1", "a.2", "b")
        for queue in ("a.1", "a.2", "b"):
            self.there.basic_publish("", queue, queue.encode())
        code, rows, errors = self.drain("--queue", r"^a\.")
        self.assertEqual((0, {"a.1", "a.2"}), (code, set(rows)), errors)
        self.assertEqual(["b"], self.bodies(self.there, "b"))
        code, _, errors = self.drain("--queue", "missing")
        self.assertEqual(65, code)
        self.assertIn("import_definitions", errors)

    def test_messages_that_another_consumer_holds_fail_the_command(self):
        self.declare("tasks")
        self.there.basic_publish("", "tasks", b"held")
        next(self.there.consume("tasks"))
        code, _, errors = self.drain()
        self.assertEqual(69, code, errors)
        self.assertIn("1 other consumers read it", errors)

    def test_a_full_queue_loses_nothing(self):
        self.declare("tasks", arguments={"x-max-length": 10})
        for number in range(30):
            self.there.basic_publish("", "tasks", str(number).encode())
        code, rows, errors = self.drain()
        self.assertEqual((69, 10), (code, rows["tasks"]["moved"]), errors)
        self.assertIn("queue 'tasks': the queue is full here", errors)
        found = self.bodies(self.here, "tasks")
        while len(found) < 30:
            self.drain()
            found += self.bodies(self.here, "tasks")
        self.assertEqual([str(number) for number in range(30)], found)

    def test_an_auto_delete_queue_outlasts_its_move(self):
        self.there.queue_declare("tasks", durable=True, auto_delete=True)
        self.here.queue_declare(
            "tasks", durable=True, auto_delete=True, arguments={"x-max-length": 200}
        )
        self.there.confirm_delivery()
        for number in range(300):
            self.there.basic_publish("", "tasks", str(number).encode())
        code, rows, errors = self.drain()
        self.assertEqual((69, 200), (code, rows["tasks"]["moved"]), errors)
        found = self.bodies(self.here, "tasks")
        self.assertEqual(0, self.drain()[0])
        found += self.bodies(self.here, "tasks")
        self.assertEqual([str(number) for number in range(300)], found)

    def test_a_stop_is_orderly(self):
        count = 60000
        self.here.queue_declare("moved", durable=True)
        drain_rounds.fill(self.address, "moved", count, 200)
        drain = Drain(self.directory / "data", self.address)
        drain_rounds.await_messages(self.broker, "moved", 1, drain)
        drain.process.send_signal(signal.SIGTERM)
        code, out, errors = drain.finish()
        self.assertEqual(128 + signal.SIGTERM, code, errors)
        self.assertIn("Run the same command again", errors)
        moved = json.loads(out)[0]["moved"]
        left = RawConnection(self.address)
        await_true(lambda: left.message_count("moved") == count - moved)
        self.assertLess(moved, count)
        code, rows, errors = self.drain()
        self.assertEqual(
            (0, count - moved, 0),
            (code, rows["moved"]["moved"], rows["moved"]["moved_again"]),
            errors,
        )
        messages = drain_rounds.read_all(self.broker.host_port, "moved")
        self.assertEqual(
            [(number, False) for number in range(count)], messages
        )

    def test_streams_and_lost_brokers_are_told(self):
        stream = {
            "name": "log",
            "vhost": "/",
            "durable": True,
            "auto_delete": False,
            "arguments": {"x-queue-type": "stream"},
        }
        subprocess.run(
            [
                leveret_broker.LEVERET,
                "ctl",
                "--data-dir",
                str(self.directory / "data"),
                "import_definitions",
                "-",
            ],
            input=json.dumps({"queues": [stream]}),
            text=True,
            check=True,
            capture_output=True,
        )
        code, _, errors = self.drain()
        self.assertEqual(69, code)
        self.assertIn("queue 'log': it is a stream", errors)
        self.address = "127.0.0.1:1"
        code, _, errors = self.drain()
        self.assertEqual(69, code)
        self.assertIn("the old broker: cannot connect to 127.0.0.1:1", errors)


@needs_own_broker
class Killed(BrokerCase):
    def test_the_drain_and_the_new_broker(self):
        old = drain_rounds.old_broker()
        self.addCleanup(old.stop)
        count = 30000
        messages = drain_rounds.play(self.directory, old, count, 200)
        self.assertEqual([], list(drain_rounds.faults_of(messages, count)))


if __name__ == "__main__":
    leveret_broker.main()
