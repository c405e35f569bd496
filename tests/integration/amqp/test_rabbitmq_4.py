"""The keys, routes and verbs that users of RabbitMQ 4 rely on, and an export of 4.2.5."""

import json
import subprocess
import unittest
from pathlib import Path

import pika
from pika.exceptions import ChannelClosedByBroker, ConnectionClosedByBroker

from leveret_broker import LEVERET, needs_own_broker
from management_api import ManagementCase

EXPORT = Path(__file__).resolve().parents[2] / "conformance/recorded/4.2/definitions.json"


class Anonymous(pika.credentials.ExternalCredentials):
    TYPE = "ANONYMOUS"

    def response_for(self, start):
        return (self.TYPE, b"") if b"ANONYMOUS" in pika.compat.as_bytes(start.mechanisms) \
            else (None, None)


class Case(ManagementCase):
    durable = True

    def ctl(self, *words, code=0):
        command = [LEVERET, "ctl", "--data-dir", str(self.broker.data_dir), "-q", *words]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(code, done.returncode, done.stderr)
        return done.stdout + done.stderr

    def restart(self, *settings):
        self.broker.stop()
        self.broker.settings = [*self.settings, *settings]
        self.broker.start()


@needs_own_broker
class Definitions(Case):
    def test_an_export_of_4_2_5_is_imported_and_exported_again(self):
        export = json.loads(EXPORT.read_text())
        self.done(204, "POST", "/definitions", export)
        self.restart()
        again = self.get("/definitions")
        for kind in ("exchanges", "queues", "bindings", "policies", "parameters",
                     "topic_permissions"):
            wanted = [one for one in export[kind] if one.get("name") != "amq.rabbitmq.log"]
            self.assertTrue(wanted, kind)
            for one in wanted:
                self.assertIn(one, [{key: ours.get(key) for key in one} for ours in again[kind]])
        self.assertEqual(50, self.get("/queues/shop/orders")["delivery_limit"])
        self.assertTrue(self.get("/vhosts/shop")["protected_from_deletion"])
        self.add_user("late")
        # The imported links log in too, which is also an event about a user.
        channel = self.connect().channel()
        events = iter(lambda: channel.basic_get("audit")[1], None)
        self.assertIn("late", [event.headers["name"] for event in events])

    def test_null_stands_for_an_absent_field(self):
        self.done(204, "POST", "/definitions", {
            "vhosts": [{"name": "v", "description": None, "tags": None, "metadata": None,
                        "limits": None, "default_queue_type": None}],
            "users": [{"name": "u", "password": None, "password_hash": "", "tags": None}],
            "policies": [{"vhost": "v", "name": "p", "pattern": "", "priority": None,
                          "apply-to": None, "definition": {"max-length": 1}}],
            "queues": [{"vhost": "v", "name": "q", "durable": None, "arguments": None}],
            "bindings": None})
        self.assertTrue(self.get("/queues/v/q")["durable"])
        self.done(204, "PUT", "/policies/v/p",
                  {"pattern": "", "priority": None, "definition": {"max-length": 2}})

    def test_a_protected_virtual_host_cannot_be_deleted(self):
        self.done(404, "POST", "/vhosts/v/deletion/protection")
        self.ctl("enable_vhost_deletion_protection", "v", code=65)
        self.done(201, "PUT", "/vhosts/v", {})
        self.done(204, "POST", "/vhosts/v/deletion/protection")
        self.restart()
        self.refused(412, "precondition_failed",
                     "Refusing to delete virtual host 'v' because it is protected from deletion",
                     "DELETE", "/vhosts/v")
        self.assertIn("protected from deletion", self.ctl("delete_vhost", "v", code=65))
        self.ctl("disable_vhost_deletion_protection", "v")
        self.ctl("delete_vhost", "v")


@needs_own_broker
class Keys(Case):
    def test_the_default_type_leaves_existing_queues_alone(self):
        self.connect().channel().queue_declare("old", durable=True)
        self.restart("default_queue_type=quorum", "rabbitmq_compatibility=4.2",
                     "quorum_queue.property_equivalence.relaxed_checks_on_redeclaration=true")
        channel = self.connect().channel()
        for name in ("old", "new"):
            channel.queue_declare(name, durable=True)
        channel.queue_declare("new", durable=True, arguments={"x-queue-type": "classic"})
        channel.queue_declare("private", durable=True, exclusive=True)
        self.done(204, "POST", "/definitions", {"queues": [
            {"vhost": "/", "name": "imported"}, {"vhost": "/", "name": "typed", "type": "classic"},
            {"vhost": "/", "name": "ranked", "arguments": {"x-max-priority": 3}}]})
        self.assertEqual({"new", "imported"},
                         {one["name"] for one in self.get("/queues") if one["type"] == "quorum"})
        self.assertEqual("quorum", self.get("/overview")["default_queue_type"])

    def test_a_virtual_host_without_a_default_type_can_be_written_back(self):
        self.done(201, "PUT", "/vhosts/v", {})
        read = self.get("/vhosts/v?columns=description,tags,default_queue_type")
        self.done(204, "PUT", "/vhosts/v", read)
        self.done(201, "PUT", "/queues/v/a", {"durable": True})
        self.ctl("update_vhost_metadata", "v", "--default-queue-type", read["default_queue_type"])
        self.done(201, "PUT", "/queues/v/b", {"durable": True})

    def test_compatibility_sets_defaults_that_other_keys_override(self):
        for settings, version, timeout in (
                ((), "3.13.7", 0), (("rabbitmq_compatibility=4.2",), "4.2.5", 1800000),
                (("consumer_timeout=70000", "server.version=4.0.1", "rabbitmq_compatibility=4.2"),
                 "4.0.1", 70000)):
            self.restart(*settings)
            channel = self.connect().channel()
            channel.basic_consume(channel.queue_declare("", exclusive=True).method.queue, print)
            self.assertEqual(version, self.get("/overview")["rabbitmq_version"])
            self.assertEqual([timeout], [one["consumer_timeout"] for one in self.get("/consumers")])

    def test_anonymous_logs_in_as_the_configured_user(self):
        self.add_user("nameless")
        self.restart("rabbitmq_compatibility=4.2", "anonymous_login_user=nameless",
                     "anonymous_login_pass=pw")
        parameters = pika.ConnectionParameters("127.0.0.1", self.broker.port,
                                               credentials=Anonymous())
        with pika.BlockingConnection(parameters):
            self.assertEqual(["nameless"], [one["user"] for one in self.get("/connections")])
        self.restart("rabbitmq_compatibility=4.2", "anonymous_login_user=none")
        parameters.port = self.broker.port
        self.assertRaises(pika.exceptions.AuthenticationError, pika.BlockingConnection, parameters)

    def test_deprecated_features_are_reported_and_can_be_denied(self):
        self.ctl("check_if_any_deprecated_features_are_used")
        self.connect("worker").channel().queue_declare("mailbox")
        used, = self.get("/deprecated-features/used")
        self.assertEqual(("transient_nonexcl_queues", "worker", "mailbox"),
                         (used["name"], used["clients"][0]["connection_name"],
                          used["clients"][0]["resource"]))
        self.assertIn("worker", self.ctl("list_deprecated_features", "--used"))
        self.assertIn("guest", self.ctl("check_if_any_deprecated_features_are_used", code=69))
        self.restart("deprecated_features.permit.transient_nonexcl_queues=false",
                     "deprecated_features.permit.global_qos=false")
        channel = self.connect().channel()
        channel.basic_qos(prefetch_count=3, global_qos=True)
        channel.basic_consume(channel.queue_declare("", exclusive=True).method.queue, print)
        self.assertEqual([3], [one["prefetch_count"] for one in self.get("/consumers")])
        self.assertEqual("ok", self.get("/aliveness-test/%2F")["status"])
        with self.assertRaisesRegex(ConnectionClosedByBroker, "541.*transient_nonexcl_queues"):
            channel.queue_declare("mailbox")

    def test_events_need_a_monitoring_user_unless_configured(self):
        self.add_user("plain")

        def bind():
            with pika.BlockingConnection(pika.ConnectionParameters(
                    "127.0.0.1", self.broker.port,
                    credentials=pika.PlainCredentials("plain", "pw"))) as connection:
                channel = connection.channel()
                channel.queue_declare("events", exclusive=True)
                channel.queue_bind("events", "amq.rabbitmq.event", "#")

        self.assertRaisesRegex(ChannelClosedByBroker, "403.*all_readers", bind)
        self.restart("event_exchange.all_readers=true")
        bind()


if __name__ == "__main__":
    unittest.main()
