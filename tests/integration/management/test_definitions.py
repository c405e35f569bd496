"""What an import of definitions changes, and what it leaves alone: over HTTP,
and from the file of load_definitions at the start."""

import json
import subprocess
import tempfile
import unittest
from pathlib import Path

import pika

from leveret_broker import LEVERET, Broker, needs_own_broker
from management_api import ManagementCase

WITH_WARNINGS = {"Prefer": "return=representation"}


def queue(name, vhost="/", **arguments):
    return {"name": name, "vhost": vhost, "durable": True,
            "auto_delete": False, "arguments": arguments}


def binding(source, destination, vhost="/"):
    return {"source": source, "vhost": vhost, "destination": destination,
            "destination_type": "queue", "routing_key": "a", "arguments": {}}


@needs_own_broker
class ImportOverHttp(ManagementCase):
    durable = True

    def test_one_virtual_host_of_a_backup_of_all(self):
        self.done(201, "PUT", "/vhosts/shop", {})
        self.add_user("bob")
        self.done(201, "PUT", "/queues/shop/orders", {"durable": True})
        backup = self.get("/definitions")
        self.done(204, "DELETE", "/queues/shop/orders")
        self.done(204, "PUT", "/users/bob",
                  {"password": "new", "tags": "management"})
        answer = self.done(200, "POST", "/definitions/shop", backup, headers=WITH_WARNINGS)
        self.assertIn("ignored vhosts, users", answer.json["warnings"][0])
        self.get("/queues/shop/orders")
        self.get("/whoami", user="bob", password="new")
        self.assertEqual([], self.get("/queues/%2F"))

    def test_undefined_is_a_valid_name_and_routing_key(self):
        self.done(204, "POST", "/definitions", {
            "queues": [queue("undefined")],
            "bindings": [binding("amq.direct", "undefined") | {"routing_key": "undefined"}]})
        found, = self.get("/bindings/%2F/e/amq.direct/q/undefined")
        self.assertEqual("undefined", found["routing_key"])

    def test_who_makes_a_virtual_host_may_use_it(self):
        self.add_user("admin", "administrator")
        who = {"user": "admin", "password": "pw"}
        self.done(204, "POST", "/definitions", {
            "vhosts": [{"name": "shop"}, {"name": "closed"}],
            "permissions": [{"user": "admin", "vhost": "closed",
                             "configure": "", "write": "", "read": ""}],
            "queues": [queue("orders", "shop")]}, **who)
        parameters = pika.ConnectionParameters(
            "127.0.0.1", self.broker.port, "shop",
            pika.PlainCredentials("admin", "pw"))
        with pika.BlockingConnection(parameters) as connection:
            connection.channel().queue_declare("orders", passive=True)
        given = self.get("/permissions/closed/admin")
        self.assertEqual("", given["configure"])
        self.done(404, "GET", "/permissions/shop/guest")

    def test_the_reply_names_what_was_not_imported(self):
        exchange = {"name": "x", "vhost": "/", "type": "direct"}
        first = {"queues": [queue("q")], "exchanges": [exchange]}
        self.done(204, "POST", "/definitions", first)
        self.done(204, "POST", "/definitions", first)
        file = {
            "vhosts": [{"name": "/", "metadata": {"unheard_of": True}}],
            "exchanges": [{**exchange, "type": "topic"},
                          {**exchange, "name": "amq.mine"},
                          {**exchange, "name": "amq.direct"}],
            "queues": [queue("q", **{"x-max-length": 5})],
            "bindings": [binding("nowhere", "q")]}
        plain = self.done(204, "POST", "/definitions", file)
        self.assertEqual("5", plain.headers["X-Import-Warnings"])
        lines = self.done(200, "POST", "/definitions", file, headers=WITH_WARNINGS).json["warnings"]
        expected = ["'unheard_of' of virtual host '/'", "exchange 'amq.mine'",
                    "'type' for exchange 'x'", "'x-max-length' for queue 'q'",
                    "no exchange 'nowhere'"]
        self.assertEqual(len(expected), len(lines), lines)
        for words, line in zip(expected, lines):
            self.assertIn(words, line)
        done = subprocess.run(
            [LEVERET, "ctl", "--data-dir", self.directory / "data",
             "--formatter", "json", "import_definitions"],
            input=json.dumps(file), capture_output=True, text=True, check=True)
        self.assertEqual(lines, json.loads(done.stdout)["warnings"])
        self.assertEqual([f"Warning: {line}" for line in lines],
                         done.stderr.splitlines())

    def test_a_long_list_of_warnings_is_cut(self):
        file = {"bindings": [binding("nowhere", f"q{i}") for i in range(1005)]}
        plain = self.done(204, "POST", "/definitions", file)
        self.assertEqual("1005", plain.headers["X-Import-Warnings"])
        lines = self.done(200, "POST", "/definitions", file, headers=WITH_WARNINGS).json["warnings"]
        self.assertEqual(["definitions: 5 more warnings are in the log"],
                         lines[1000:])

    def test_a_priority_may_be_written_with_a_decimal_point(self):
        policy = {"vhost": "/", "name": "p", "pattern": "x", "definition": {"max-length": 1}}
        self.done(204, "POST", "/definitions", {"policies": [{**policy, "priority": 2.0}]})
        self.assertEqual(2, self.get("/policies/%2F/p")["priority"])
        self.done(400, "POST", "/definitions", {"policies": [{**policy, "priority": 2.5}]})

    def test_a_refused_import_changes_nothing(self):
        answer = self.done(400, "POST", "/definitions", {
            "queues": [queue("good"),
                       queue("bad", **{"x-message-ttl": "300"})]})
        self.assertIn(
            "invalid arg 'x-message-ttl' for queue 'bad' in vhost '/'",
            answer.json["reason"])
        self.assertEqual([], self.get("/queues"))

    def test_files_as_editors_leave_them(self):
        text = json.dumps({"queues": [queue("marked")]})
        self.done(204, "POST", "/definitions", raw=text.encode("utf-8-sig"))
        self.done(204, "POST", "/definitions", raw=b"")
        self.get("/queues/%2F/marked")
        self.refused(400, "bad_request",
                     "is not UTF-8, but perhaps UTF-16 or Latin-1; save it as UTF-8",
                     "POST", "/definitions", raw="{}".encode("utf-16"))
        self.refused(
            400, "bad_request",
            "not JSON: line 2, column 1: a comma is missing before this",
            "POST", "/definitions", raw=b'{"queues": []\n"users": []}')

    def test_parameters_of_shovels_are_kept(self):
        shovel = {"vhost": "/", "component": "shovel", "name": "drain",
                  "value": {"src-uri": "amqp://", "src-queue": "q", "dest-uri": "amqp://",
                            "dest-queue": "r"}}
        self.done(204, "POST", "/definitions", {"parameters": [shovel]})
        self.assertEqual([shovel], self.get("/definitions")["parameters"])
        self.assertEqual([shovel], self.get("/parameters/shovel/%2F"))
        names = [one["name"] for one in self.get("/global-parameters")]
        self.assertEqual(["cluster_name"], names)
        self.done(204, "DELETE", "/parameters/shovel/%2F/drain")
        self.assertEqual([], self.get("/definitions")["parameters"])


@needs_own_broker
class LoadedAtTheStart(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-definitions-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def test_files_build_on_those_before_them(self):
        (self.directory / "1.json").write_text(json.dumps({
            "vhosts": [{"name": "/"}],
            "users": [{"name": "u", "password": "p"}],
            "permissions": [{"user": "u", "vhost": "/", "configure": ".*",
                             "write": ".*", "read": ".*"}],
            "queues": [queue("jobs")]}))
        (self.directory / "2.json").write_text(json.dumps({
            "bindings": [binding("amq.direct", "jobs"),
                         binding("not-there", "jobs")]}))
        broker = Broker(self.directory / "data",
                        settings=[f"load_definitions={self.directory}"])
        self.addCleanup(broker.stop)
        broker.start()
        broker.await_log(
            f"{self.directory}/2.json: definitions: passed over the binding "
            "of queue 'jobs' to exchange 'not-there' in vhost '/': there is "
            "no exchange 'not-there'")
        parameters = pika.ConnectionParameters(
            "127.0.0.1", broker.port, "/", pika.PlainCredentials("u", "p"))
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish("amq.direct", "a", b"x", mandatory=True)


if __name__ == "__main__":
    unittest.main()
