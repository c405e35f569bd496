"""The calls of Puppet, Ansible, Testcontainers and RabbitMQ's cluster operator, and of scripts."""

import json
import os
import random
import re
import subprocess

import pika
from pika.exceptions import AMQPConnectionError

import leveret_broker
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from management_api import ManagementCase, quoted


def run_tool(case, broker, tool, *words, code=0):
    """Runs the binary under one of RabbitMQ's names, and returns its standard output."""
    done = subprocess.run([tool, "--data-dir", str(broker.data_dir), *words], executable=LEVERET,
                          capture_output=True, text=True, stdin=subprocess.DEVNULL)
    case.assertEqual(code, done.returncode, done.stdout + done.stderr)
    return done.stdout if code == 0 else done.stderr


@needs_own_broker
class Tools(ManagementCase):
    durable = True
    settings = ("management.tcp.port=0", "management.tcp.ip=127.0.0.1", "node_tags.rack=r1",
                "cluster_tags.region=eu", "management.hsts.policy=max-age=60",
                "log.console.stdio=stdout")

    def ctl(self, *words, code=0):
        return run_tool(self, self.broker, "rabbitmqctl", "-q", *words, code=code)

    def test_puppet_finds_nothing_to_change(self):
        self.ctl("add_user", "refused", 'a"b)')
        check = ('rabbit_access_control:check_user_pass_login('
                 'list_to_binary("refused"), list_to_binary("{}")).')
        self.assertNotIn("refused", self.ctl("eval", check.format('a\\"b)')))
        self.assertIn("refused", self.ctl("eval", check.format("other")))
        self.assertEqual("true\n", self.ctl("eval", "rabbit_nodes:is_running(node(), rabbit)."))
        self.assertIn("no Erlang", self.ctl("eval", "halt().", code=69))
        self.assertIn("message_containers\tenabled", self.ctl("list_feature_flags"))
        listed = run_tool(self, self.broker, "rabbitmq-plugins", "list", "-e", "-m")
        self.assertIn("rabbitmq_management", listed.split("\n"))

    def test_probes_and_log_lines(self):
        self.get("/health/checks/reached-target-cluster-size", user=None)
        self.assertEqual("true\n", self.ctl("eval", "rabbit_nodes:reached_target_cluster_size()."))
        self.ctl("has_reached_target_cluster_size")
        self.ctl("check_if_metadata_store_is_initialized_with_data")
        self.ctl("check_port_listener", str(self.broker.http_port))
        line = f"[info] started TCP listener on {self.broker.host_port}\n"
        self.assertIn(line, self.broker.printed)
        self.assertIn(line, self.ctl("log_tail"))
        self.assertEqual(1, len(self.ctl("log_tail", "-N", "1").splitlines()))
        self.assertEqual("", self.broker.log_text())

    def test_suspended_listeners_keep_their_connections(self):
        channel = self.connect().channel()
        self.ctl("suspend_listeners")
        self.assertRaises(AMQPConnectionError, self.connect)
        self.get("/health/checks/ready-to-serve-clients", status=503)
        channel.queue_declare("still.works")
        self.ctl("resume_listeners")
        self.connect()
        self.get("/health/checks/ready-to-serve-clients")

    def test_verbs_for_users_and_virtual_hosts(self):
        self.ctl("add_vhost", "shop")
        self.ctl("add_user", "ann", "pw")
        self.ctl("set_permissions_globally", "ann", ".*", ".*", ".*")
        self.ctl("set_vhost_tags", "shop", "a", "b")
        self.assertEqual(["a", "b"], self.get("/vhosts/shop")["tags"])
        others = self.connect()
        own = pika.BlockingConnection(pika.URLParameters(
            f"amqp://ann:pw@{self.broker.host_port}/shop"))
        self.addCleanup(self.close, own)
        self.assertIn("Closed 1 ", self.ctl("close_all_user_connections", "ann", "bye"))
        self.assertRaises(AMQPConnectionError, own.channel)
        others.channel()

    def test_memory_and_message_sizes(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("q")
        channel.basic_publish("", "q", b"x" * 50_000)
        held = re.search(r"^binary: (\d+) bytes", self.ctl("memory_breakdown", "--unit", "bytes"),
                         re.M)
        self.assertGreaterEqual(int(held[1]), 50_000)
        rows = json.loads(self.ctl("message_size_stats", "--formatter", "json"))
        self.assertEqual([("up to 100000 bytes", 1)],
                         [(row["Message Size"], row["Count"]) for row in rows if row["Count"]])

    def test_routes_and_fields_of_rabbitmq_4(self):
        overview = self.ask("GET", "/overview")
        self.assertEqual("max-age=60", overview.headers["strict-transport-security"])
        self.assertEqual(({"region": "eu"}, {"rack": "r1"}),
                         (overview.json["cluster_tags"], overview.json["node_tags"]))
        node = overview.json["node"]
        self.assertEqual(100, self.get(f"/nodes/{quoted(node)}/memory/relative")["memory"]["total"])
        self.assertIn("heartbeat = 60", self.done(200, "GET", "/config/effective").text)
        self.done(204, "POST", f"/vhosts/%2F/start/{quoted(node)}")
        self.done(404, "POST", "/vhosts/%2F/start/absent")
        self.done(200, "POST", "/login", user=None, raw="username=guest&password=guest")
        self.done(401, "POST", "/login", raw="username=guest&password=other")
        self.done(201, "PUT", "/queues/%2F/q",
                  {"durable": True, "arguments": {"x-queue-type": "quorum"}})
        status = self.get("/queues/quorum/%2F/q/status")
        self.assertEqual([(node, "leader")], [(r["Node Name"], r["Raft State"]) for r in status])
        self.get("/queues/quorum/%2F/absent/status", status=404)
        self.done(204, "POST", "/queues/quorum/%2F/q/replicas/add", {"node": node})
        self.refused(503, "service_unavailable", "last_node",
                     "DELETE", "/queues/quorum/%2F/q/replicas/delete", {"node": node})
        self.done(204, "POST", f"/queues/quorum/replicas/on/{quoted(node)}/grow",
                  {"vhost_pattern": ".*", "queue_pattern": ".*", "strategy": "all"})
        self.done(404, "DELETE", "/queues/quorum/replicas/on/absent/shrink")


@needs_own_broker
class SharedCookie(BrokerCase):
    """A node name implies port 25672, so each node has a loopback address of its own."""

    def setUp(self):
        super().setUp()
        self.net = f"127.{random.randrange(64, 255)}.{os.getpid() % 256}"

    def name_of(self, number):
        return f"rabbit@{self.net}.{number}"

    def node(self, number, cookie="shared", folder=None):
        broker = Broker(
            self.directory / (folder or f"node{number}"),
            [f"distribution.listener.interface={self.net}.{number}"],
            {"RABBITMQ_ERLANG_COOKIE": cookie, "RABBITMQ_NODENAME": self.name_of(number)})
        self.addCleanup(self.end_broker, broker)
        return broker.start()

    def ctl(self, broker, *words, code=0):
        return run_tool(self, broker, "rabbitmqctl", "-q", *words, code=code)

    def test_a_node_joins_as_puppet_tells_it_to(self):
        first, second = self.node(1), self.node(2)
        self.ctl(first, "add_vhost", "shop")
        with pika.BlockingConnection(pika.URLParameters(first.url)) as connection:
            self.ctl(second, "stop_app")
            self.ctl(second, "join_cluster", self.name_of(1), "--disc")
            self.ctl(second, "start_app")
            self.ctl(second, "await_startup")
            connection.channel()
        self.ctl(first, "await_online_nodes", "2")
        self.assertIn("shop\n", self.ctl(second, "list_vhosts"))

    def test_a_join_that_fails_or_would_lose_a_queue_changes_nothing(self):
        self.node(1)
        stranger, busy = self.node(2, cookie="other"), self.node(3)
        self.ctl(stranger, "add_vhost", "kept")
        with pika.BlockingConnection(pika.URLParameters(busy.url)) as connection:
            connection.channel().queue_declare("kept", durable=True)
        for node, listing in (stranger, "list_vhosts"), (busy, "list_queues"):
            self.ctl(node, "stop_app")
            self.ctl(node, "join_cluster", self.name_of(1), code=69)
            self.ctl(node, "start_app")
            self.assertIn("kept", self.ctl(node, listing))

    def test_a_join_that_would_lose_delayed_messages_is_refused(self):
        self.node(1)
        node = self.node(2)
        with pika.BlockingConnection(pika.URLParameters(node.url)) as connection:
            channel = connection.channel()
            channel.exchange_declare("later", "x-delayed-message", durable=True,
                                     arguments={"x-delayed-type": "fanout"})
            channel.basic_publish("later", "", b"m",
                                  pika.BasicProperties(headers={"x-delay": 10**7}))
        self.ctl(node, "stop_app")
        refusal = self.ctl(node, "join_cluster", self.name_of(1), code=69)
        self.assertIn("1 in exchange 'later'", refusal)
        self.ctl(node, "reset")
        self.ctl(node, "join_cluster", self.name_of(1))

    def test_a_second_broker_on_the_address_stays_standalone(self):
        self.assertIn("cluster", self.node(1).ports)
        second = self.node(1, folder="second")
        self.assertNotIn("cluster", second.ports)
        self.assertIn("the node stays standalone", second.log_text())

    def test_standalone_data_gets_a_listener_only_by_a_reset(self):
        self.node(1)
        self.node(2, cookie="").stop()
        second = self.node(2)
        self.assertNotIn("cluster", second.ports)
        for words in ["stop_app"], ["reset"], ["join_cluster", self.name_of(1)], ["start_app"]:
            self.ctl(second, *words)
        self.ctl(second, "await_online_nodes", "2")


if __name__ == "__main__":
    leveret_broker.main()
