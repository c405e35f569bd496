"""What people do with the messages of a queue, at any node of a cluster."""

import subprocess
import tempfile
import unittest

import pika

import leveret_broker
from leveret_broker import needs_own_broker
from management_api import ManagementCase
from test_cluster_listings import ListingCase

QUEUE = "/queues/%2F/tasks"


class QueueMessagesTest(ManagementCase):
    def setUp(self):
        super().setUp()
        self.declare()

    def declare(self):
        self.channel = self.connect().channel()
        self.channel.queue_declare("tasks", durable=True)
        self.channel.queue_declare("dead", durable=True)
        self.channel.confirm_delivery()

    def start_on_disk(self):
        self.broker.stop()
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.broker.data_dir = directory.name
        self.broker.start()
        self.declare()

    def publish(self, *bodies, queue="tasks", **properties):
        for body in bodies:
            self.channel.basic_publish(
                "",
                queue,
                body,
                pika.BasicProperties(delivery_mode=2, **properties),
            )

    def peek(self, path=QUEUE, **body):
        return self.done(200, "POST", path + "/peek", body).json

    def test_peek_shows_messages_and_marks_none(self):
        self.publish("one", "zwei ü", b"\xff\x00", headers={"order": "no. 17"})
        seen = self.peek(count=2, truncate=2)
        self.assertEqual(
            ["on", "zw"], [m["payload"] for m in seen["messages"]]
        )
        self.assertEqual(
            [3, 7], [m["payload_bytes"] for m in seen["messages"]]
        )
        rest = self.peek(**{"from": seen["next"]})
        self.assertIsNone(rest["next"])
        last = rest["messages"][0]
        self.assertEqual(
            ("/wA=", "base64"), (last["payload"], last["payload_encoding"])
        )
        self.assertEqual({"order": "no. 17"}, last["properties"]["headers"])
        self.assertFalse(last["redelivered"])
        found = self.peek(search="zwei ü")
        self.assertEqual(
            [seen["messages"][1]["position"]],
            [m["position"] for m in found["messages"]],
        )
        self.assertEqual(3, len(self.peek(search="no. 17")["messages"]))
        method, _, body = self.channel.basic_get("tasks", auto_ack=True)
        self.assertEqual((False, b"one"), (method.redelivered, body))

    def test_peek_of_a_body_larger_than_a_part_of_the_answer(self):
        self.publish("x" * 300_000, "y")
        seen = self.peek()
        self.assertEqual(
            [300_000, 1], [len(m["payload"]) for m in seen["messages"]]
        )

    def test_dead_letters_go_back_and_selected_ones_elsewhere(self):
        self.channel.queue_declare(
            "work",
            durable=True,
            arguments={
                "x-dead-letter-exchange": "",
                "x-dead-letter-routing-key": "dead",
            },
        )
        self.publish(*"abcd", queue="work")
        for _ in range(4):
            method, _, _ = self.channel.basic_get("work")
            self.channel.basic_reject(method.delivery_tag, requeue=False)
        self.channel.queue_declare("work", passive=True)
        dead = "/queues/%2F/dead"
        seen = self.peek(dead)["messages"]
        self.assertEqual(list("abcd"), [m["payload"] for m in seen])
        positions = [seen[1]["position"], seen[3]["position"]]
        answer = self.done(
            200,
            "POST",
            dead + "/move",
            {"positions": positions, "to": "tasks"},
        ).json
        self.assertEqual({"moved": 2, "left": 0, "reason": None}, answer)
        answer = self.done(
            200, "POST", dead + "/move", {"count": 1, "drop": True}
        ).json
        self.assertEqual(1, answer["moved"])
        answer = self.done(
            200, "POST", dead + "/move", {"all": True, "where_it_died": True}
        ).json
        self.assertEqual({"moved": 1, "left": 0, "reason": None}, answer)
        self.assertEqual(
            ["b", "d"], [m["payload"] for m in self.peek()["messages"]]
        )
        method, properties, body = self.channel.basic_get(
            "work", auto_ack=True
        )
        self.assertEqual((b"c", "work"), (body, method.routing_key))
        self.assertEqual("work", properties.headers["x-death"][0]["queue"])
        self.assertEqual([], self.peek(dead)["messages"])

    def ctl(self, *arguments):
        """What `leveret ctl` prints, in quiet mode."""
        told = subprocess.run(
            [
                leveret_broker.LEVERET,
                "ctl",
                "-q",
                "--data-dir",
                self.broker.data_dir,
                *arguments,
            ],
            capture_output=True,
            text=True,
        )
        self.assertEqual(0, told.returncode, told.stderr)
        return told.stdout

    @needs_own_broker
    def test_ctl_does_the_same(self):
        self.start_on_disk()
        self.publish("one", "two", "three")
        self.assertIn("\ttwo\t", self.ctl("peek_messages", "tasks", "5", "tw"))
        self.assertEqual(
            "moved\tleft\n2\t0\n",
            self.ctl("move_messages", "tasks", "dead", "2"),
        )
        self.assertEqual(
            "moved\tleft\n0\t2\n", self.ctl("retry_messages", "dead")
        )
        self.ctl("pause_queue", "tasks")
        self.assertTrue(self.get(QUEUE)["paused"])
        self.ctl("resume_queue", "tasks")
        self.assertFalse(self.get(QUEUE)["paused"])

    def test_what_makes_no_sense_is_told(self):
        for body in (
            {},
            {"all": True},
            {"all": True, "to": "dead", "drop": True},
            {"all": True, "count": 3, "to": "dead"},
            {"positions": [], "drop": True},
            {"positions": ["x"], "drop": True},
            {"all": True, "to": "none"},
            {"all": True, "to": "tasks"},
            {"all": True, "search": "x", "drop": True},
            {"all": True, "search": 17, "drop": True},
            {"count": -1, "drop": True},
        ):
            with self.subTest(body):
                self.done(400, "POST", QUEUE + "/move", body)
        self.done(200, "POST", QUEUE + "/move", {"count": None, "search": "", "drop": True})
        self.done(400, "POST", QUEUE + "/peek", {"count": "many"})
        self.done(400, "GET", QUEUE + "/tail?after=x")
        self.done(404, "POST", "/queues/%2F/none/peek", {})

    def test_an_exclusive_queue_is_locked(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("replies", exclusive=True)
        channel.basic_publish("", "replies", b"private")
        for verb, what, body in (
            ("POST", "peek", {}),
            ("POST", "move", {"all": True, "drop": True}),
            ("PUT", "pause", {}),
            ("DELETE", "pause", None),
            ("GET", "tail", None),
        ):
            answer = self.done(400, verb, f"/queues/%2F/replies/{what}", body)
            self.assertIn("405 RESOURCE_LOCKED", answer.json["reason"])
        self.assertEqual(b"private", next(channel.consume("replies"))[2])

    def test_permissions_hold(self):
        self.publish("one")
        self.done(
            201,
            "PUT",
            "/users/reader",
            {"password": "pw", "tags": "management"},
        )
        self.done(
            201,
            "PUT",
            "/permissions/%2F/reader",
            {"configure": "", "write": "^mine", "read": "^tasks"},
        )
        who = {"user": "reader", "password": "pw"}
        self.done(200, "POST", QUEUE + "/peek", {}, **who)
        self.done(401, "POST", "/queues/%2F/dead/peek", {}, **who)
        self.done(401, "PUT", QUEUE + "/pause", **who)
        self.done(
            400, "POST", QUEUE + "/move", {"all": True, "to": "dead"}, **who
        )
        self.assertEqual(1, len(self.peek()["messages"]))
        rights = {"configure": False, "write": False, "read": True}
        self.assertEqual(rights, self.get(QUEUE, **who)["rights"])
        self.assertEqual(
            [{"name": "dead", "rights": {**rights, "read": False}},
             {"name": "tasks", "rights": rights}],
            self.get("/queues?columns=name,rights&sort=name", **who),
        )
        self.assertNotIn("rights", self.get("/queues", **who)[0])
        self.assertEqual(
            {"rights": {**rights, "read": False}},
            self.get("/exchanges/%2F/amq.default?columns=rights", **who),
        )

    def test_a_long_text_is_cut_between_characters(self):
        text = "ü€🐇" * 10_000
        self.publish(text)
        seen = self.peek(truncate=1_000)["messages"][0]
        self.assertEqual("string", seen["payload_encoding"])
        self.assertEqual(text[:333], seen["payload"])
        self.get(QUEUE + "/tail")
        self.publish(text)
        seen = self.get(QUEUE + "/tail")["messages"][0]
        self.assertEqual("string", seen["payload_encoding"])
        self.assertEqual(90_000, seen["payload_bytes"])
        self.assertTrue(text.startswith(seen["payload"]))
        self.assertIn(len(seen["payload"].encode()), range(65_500, 65_537))

    @needs_own_broker
    def test_a_pause_holds_over_a_restart(self):
        self.start_on_disk()
        self.done(204, "PUT", QUEUE + "/pause")
        self.publish("one")
        got = []
        self.channel.basic_consume(
            "tasks", lambda *args: got.append(args[3]), auto_ack=True
        )
        self.channel.connection.process_data_events(0.3)
        self.assertEqual([], got)
        self.assertTrue(self.get(QUEUE)["paused"])
        self.broker.stop()
        self.broker.start()
        self.assertTrue(self.get(QUEUE)["paused"])
        self.assertEqual(
            ["cluster_name"],
            [p["name"] for p in self.get("/global-parameters")],
        )
        channel = self.connect().channel()
        channel.basic_consume(
            "tasks", lambda *args: got.append(args[3]), auto_ack=True
        )
        channel.connection.process_data_events(0.3)
        self.assertEqual([], got)
        self.done(204, "DELETE", QUEUE + "/pause")
        while not got:
            channel.connection.process_data_events(0.1)
        self.assertEqual([b"one"], got)
        self.assertFalse(self.get(QUEUE)["paused"])

    def test_a_tail_follows_what_comes(self):
        self.publish("before")
        seen = self.get(QUEUE + "/tail")
        self.assertEqual([], seen["messages"])
        self.publish("one", "two")
        seen = self.get(f"{QUEUE}/tail?after={seen['next']}")
        self.assertEqual(
            ["one", "two"], [m["payload"] for m in seen["messages"]]
        )
        self.assertEqual(
            [], self.get(f"{QUEUE}/tail?after={seen['next']}")["messages"]
        )

    def test_the_age_of_what_waits_is_shown(self):
        self.assertIsNone(self.get(QUEUE)["oldest_message_age"])
        self.publish("one", timestamp=1_700_000_000)
        queue = self.get(QUEUE)
        self.assertEqual(1_700_000_000, queue["head_message_timestamp"])
        self.assertIn(queue["oldest_message_age"], range(600))
        rows = self.get(
            "/queues?columns=name&sort=oldest_message_age&sort_reverse=true"
        )
        self.assertEqual({"name": "tasks"}, rows[0])


class OfOtherNodesTest(ListingCase):
    def test_a_long_peek_arrives_whole(self):
        first, second = self.nodes[:2]
        self.declared(first, "long")
        message = {"routing_key": "long", "properties": {}, "payload": "x" * 10_000,
                   "payload_encoding": "string"}
        for _ in range(50):
            self.http(first, "exchanges/%2F/amq.default/publish", "POST", message)
        status, seen = self.http(second, "queues/%2F/long/peek", "POST", {"count": 50})
        self.assertEqual((200, 50), (status, len(seen["messages"])))

    def test_a_very_long_peek_continues_in_the_next_request(self):
        first, second = self.nodes[:2]
        self.declared(first, "longer")
        message = {"routing_key": "longer", "properties": {}, "payload": "x" * 1_000_000,
                   "payload_encoding": "string"}
        for _ in range(5):
            self.http(first, "exchanges/%2F/amq.default/publish", "POST", message)
        _, head = self.http(second, "queues/%2F/longer/peek", "POST", {"count": 5})
        _, rest = self.http(second, "queues/%2F/longer/peek", "POST", {"from": head["next"]})
        self.assertEqual((3, 2, None), (len(head["messages"]), len(rest["messages"]), rest["next"]))

    def test_any_node_does_it_at_the_queues_home(self):
        first, second = self.nodes[:2]
        self.declared(first, "far", messages=3)
        self.declared(second, "near")
        status, seen = self.http(
            second, "queues/%2F/far/peek", "POST", {"count": 2}
        )
        self.assertEqual((200, 2), (status, len(seen["messages"])))
        status, answer = self.http(
            second,
            "queues/%2F/far/move",
            "POST",
            {"positions": [seen["messages"][1]["position"]], "to": "near"},
        )
        self.assertEqual((200, 1), (status, answer["moved"]))
        self.await_rows(
            second,
            "list_queues",
            ["name", "messages"],
            lambda rows: (
                {"name": "far", "messages": 2} in rows
                and {"name": "near", "messages": 1} in rows
            ),
        )
        self.assertEqual(
            204, self.http(second, "queues/%2F/far/pause", "PUT")[0]
        )
        self.assertTrue(self.http(first, "queues/%2F/far")[1]["paused"])
        self.assertEqual(200, self.http(second, "queues/%2F/far/tail")[0])


if __name__ == "__main__":
    unittest.main()
