"""RabbitMQ's keys for limits, for the defaults of virtual hosts, and for interceptors."""

import json
import ssl
import time
import urllib.request

import pika
from pika.exceptions import AMQPConnectionError, ChannelClosedByBroker, ConnectionClosedByBroker

import certificates
import leveret_broker
from leveret_broker import needs_own_broker
from management_api import ManagementCase


@needs_own_broker
class Keys(ManagementCase):
    def restart(self, *settings, durable=False):
        self.broker.stop()
        self.settings = ("management.tcp.port=0", "management.tcp.ip=127.0.0.1", *settings)
        self.durable = durable
        self.broker = self.new_broker().start()

    def test_limits_of_clients(self):
        self.restart("connection_max=2", "channel_max_per_node=2", "consumer_max_per_channel=1")
        first, second = self.connect(), self.connect()
        with self.assertRaisesRegex(AMQPConnectionError, r"node connection limit \(2\)"):
            self.connect()
        self.get("/health/checks/below-node-connection-limit", status=503)
        self.done(201, "PUT", "/queues/%2F/q", {})
        channel = first.channel()
        second.channel()
        with self.assertRaisesRegex(ConnectionClosedByBroker, r"maximum allowed limit of \(2\)"):
            second.channel()
        self.connect().channel()
        channel.basic_consume("q", print)
        with self.assertRaisesRegex(ConnectionClosedByBroker, r"maximum \(1\) of consumers"):
            channel.basic_consume("q", print)

    def test_limits_of_definitions(self):
        self.restart("vhost_max=1", "cluster_queue_limit=1", "cluster_exchange_limit=0",
                     "queue_types.quorum.enabled=false")
        connection = self.connect()
        with self.assertRaisesRegex(ChannelClosedByBroker, "'quorum' is not enabled"):
            connection.channel().queue_declare("q", durable=True,
                                               arguments={"x-queue-type": "quorum"})
        for _ in range(2):
            connection.channel().queue_declare("one")
        with self.assertRaisesRegex(ChannelClosedByBroker, r"queue limit in cluster \(1\)"):
            connection.channel().queue_declare("two")
        with self.assertRaisesRegex(ChannelClosedByBroker, "exchange limit of 0"):
            connection.channel().exchange_declare("x")
        self.assertIn("vhost limit of 1", self.done(400, "PUT", "/vhosts/more", {}).text)
        self.done(204, "PUT", "/vhosts/%2F", {})
        self.done(400, "POST", "/definitions", {"queues": [{"name": "two", "vhost": "/"}]})

    def test_a_new_virtual_host_gets_the_defaults(self):
        self.restart(
            "default_limits.vhosts.1.pattern=^dev", "default_limits.vhosts.1.max_queues=7",
            "default_policies.operator.ttl.vhost_pattern=^dev",
            "default_policies.operator.ttl.message_ttl=1h30m",
            "default_users.watch.password=first", "default_users.watch.tags=monitoring",
            "default_users.watch.write=^$")
        user = self.get("/whoami", user="watch", password="first")
        self.assertEqual(["monitoring"], user["tags"])
        self.done(204, "PUT", "/users/watch", {"password": "second", "tags": "monitoring"})
        self.done(201, "PUT", "/vhosts/dev1", {})
        self.done(204, "POST", "/definitions", {"vhosts": [{"name": "dev2"}, {"name": "prod"}]})
        self.assertEqual({"dev1": {"max-queues": 7}, "dev2": {"max-queues": 7}},
                         {row["vhost"]: row["value"] for row in self.get("/vhost-limits")})
        self.assertEqual([(name, {"message-ttl": 5_400_000}) for name in ("dev1", "dev2")],
                         [(p["vhost"], p["definition"]) for p in self.get("/operator-policies")])
        self.assertEqual("^$", self.get("/permissions/prod/watch")["write"])
        self.get("/whoami", user="watch", password="second")

    def test_a_wrong_pattern_ends_the_start(self):
        broker = leveret_broker.Broker(settings=["default_users.a.read=("])
        self.assertRaisesRegex(RuntimeError, "(?s)exit 78.*default_users.a", broker.start)

    def test_interceptors_stamp_messages(self):
        self.restart("message_interceptors.incoming.set_header_timestamp.overwrite=false",
                     "message_interceptors.incoming.set_header_routing_node.overwrite=true")
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("q")
        before = time.time()
        channel.basic_publish("", "q", b"", pika.BasicProperties(
            timestamp=5, headers={"x-routed-by": "me", "own": 1, "BCC": ["none"]}))
        properties = channel.basic_get("q", auto_ack=True)[1]
        self.assertEqual(5, properties.timestamp)
        self.assertGreaterEqual(properties.headers.pop("timestamp_in_ms"), int(before) * 1000)
        self.assertEqual({"own": 1, "x-routed-by": self.get("/overview")["node"]},
                         properties.headers)

    def test_unchanged_definitions_are_skipped(self):
        file = self.directory / "definitions.json"
        definitions = {"vhosts": [{"name": "/"}, {"name": "old"}],
                       "users": [{"name": "guest", "password": "guest", "tags": "administrator"}]}
        file.write_text(json.dumps(definitions))
        settings = (f"load_definitions={file}", "definitions.skip_if_unchanged=true")
        self.restart(*settings, durable=True)
        self.done(204, "DELETE", "/vhosts/old")
        self.restart(*settings, durable=True)
        self.get("/vhosts/old", status=404)
        file.write_text(json.dumps(definitions, indent=1))
        self.restart(*settings, durable=True)
        self.get("/vhosts/old")

    def test_metrics_over_tls(self):
        authority = certificates.Authority(self.directory)
        certificate, key = authority.issue("server")
        self.restart("prometheus.ssl.port=0", f"prometheus.ssl.certfile={certificate}",
                     f"prometheus.ssl.keyfile={key}")
        self.assertNotIn("prometheus", self.broker.ports)
        url = f"https://127.0.0.1:{self.broker.ports['prometheus+tls']}/metrics"
        context = ssl.create_default_context(cafile=str(authority.file))
        with urllib.request.urlopen(url, context=context) as answer:
            self.assertIn(b"rabbitmq_build_info", answer.read())


if __name__ == "__main__":
    leveret_broker.main()
