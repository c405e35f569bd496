"""Every view of every object, at every node, agrees with the others and with what clients did.

The clients are at the nodes that do not lead their queues, so each figure is counted elsewhere than
the client is connected.
"""

import base64
import collections
import datetime
import json
import re
import time
import urllib.request

import pika

import leveret_broker
from cluster_nodes import OperateCase, hang_up
from leveret_broker import needs_own_broker
from management_api import quoted
from mqtt_wire import Connection
from polling import await_true

BODY = b"x" * 100
PERSISTENT = pika.BasicProperties(delivery_mode=2)
QUEUE_METRICS = {
    "messages": "messages", "messages_ready": "messages_ready", "consumers": "consumers",
    "messages_unacknowledged": "messages_unacked", "message_bytes": "messages_bytes",
    "messages_persistent": "messages_persistent",
    "message_bytes_persistent": "messages_persistent_bytes"}
# What the workload leaves in each queue: 10 are published, 3 are acknowledged and 4 are held.
QUEUE = {"messages": 7, "messages_ready": 3, "messages_unacknowledged": 4, "consumers": 1,
         "message_bytes": 700, "messages_persistent": 7, "message_bytes_persistent": 700}
KINDS = ("classic", "quorum")


def fetch(node, scheme, path):
    request = urllib.request.Request(
        f"http://127.0.0.1:{node.broker.ports[scheme]}{path}",
        headers={"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()})
    with urllib.request.urlopen(request) as response:
        return response.read().decode()


def get(node, path):
    return json.loads(fetch(node, "http", "/api" + path))


def part(row, expected):
    return {key: row.get(key) for key in expected}


def stats(row, *names):
    return [row.get("message_stats", {}).get(name, 0) for name in names]


@needs_own_broker
class Views(OperateCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0",
                "prometheus.tcp.listener=127.0.0.1:0", "mqtt.listeners.tcp.1=127.0.0.1:0")

    def setUp(self):
        super().setUp()
        self.members = self.cluster(replicate="quorum")
        self.members.await_streams()
        self.nodes = self.members.nodes

    def channel(self, node, name):
        connection = pika.BlockingConnection(pika.ConnectionParameters(
            "127.0.0.1", node.broker.port, heartbeat=0,
            client_properties={"connection_name": name}))
        self.addCleanup(hang_up, connection)
        return connection.channel()

    def rows(self, node, verb, *columns):
        return json.loads(self.ctl(node, "-q", verb, *columns, "--formatter", "json"))

    def samples(self, name):
        """Returns the labels and the value of each sample of a metric, from all nodes."""
        return [(labels, float(value)) for node in self.nodes for labels, value in re.findall(
            rf"^rabbitmq_{name}\{{(.*)\}} (\S+)$",
            fetch(node, "prometheus", "/metrics/per-object"), re.M)]

    def run_workload(self):
        owner = self.channel(self.nodes[0], "owner")
        owner.exchange_declare("shop", "fanout", durable=True)
        owner.exchange_declare("later", "x-delayed-message", durable=True,
                               arguments={"x-delayed-type": "fanout"})
        for kind in KINDS:
            owner.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
            owner.queue_bind(kind, "shop")
            owner.queue_bind(kind, "later")
        self.queue_leader(self.members, "quorum")
        for node in self.nodes[1:]:
            publisher = self.channel(node, f"publisher {node.name}")
            publisher.exchange_declare("shop", "fanout", durable=True)
            publisher.queue_bind("quorum", "shop", node.name)
            publisher.confirm_delivery()
            for _ in range(5):
                publisher.basic_publish("shop", "", BODY, PERSISTENT)
            publisher.basic_publish("later", "", BODY, pika.BasicProperties(
                delivery_mode=2, headers={"x-delay": 3_600_000}))
        self.held_since = time.time()
        for kind, node in zip(KINDS, self.nodes[1:]):
            worker = self.channel(node, f"worker {kind}")
            worker.basic_qos(prefetch_count=4)
            for number, (method, _, _) in zip(range(7), worker.consume(kind)):
                if number < 3:
                    worker.basic_ack(method.delivery_tag)
        await_true(lambda: all(stats(row, "ack") == [3] for row in get(self.nodes[0], "/queues")),
                   lambda: get(self.nodes[0], "/queues"))

    def check_queues(self, node):
        for kind in KINDS:
            item = get(node, f"/queues/%2F/{kind}")
            listed = [row for path in ("/queues", "/queues/%2F", "/users/guest/queues")
                      for row in get(node, path) if row["name"] == kind]
            paged = get(node, f"/queues?page=1&name={kind}&sort=messages")["items"]
            printed = [row for row in self.rows(node, "list_queues", "name", *QUEUE)
                       if row["name"] == kind]
            self.assertEqual([QUEUE] * 6,
                             [part(row, QUEUE) for row in (item, *listed, *paged, *printed)])
            for row in (item, *listed):
                self.assertEqual([10, 7, 3], stats(row, "publish", "deliver", "ack"))

    def check_totals(self, node):
        overview, vhost = get(node, "/overview"), get(node, "/vhosts/%2F")
        totals = {"messages": 14, "messages_ready": 6, "messages_unacknowledged": 8}
        for row in (overview["queue_totals"], vhost, get(node, "/vhosts")[0]):
            self.assertEqual(totals, part(row, totals))
        for row in (overview, vhost):
            self.assertEqual([12, 14, 6], stats(row, "publish", "deliver", "ack"))
        objects = {"connections": 5, "channels": 5, "consumers": 2, "queues": 2}
        self.assertEqual(objects, part(overview["object_totals"], objects))

    def check_exchanges(self, node):
        listed = {row["name"]: row for row in get(node, "/exchanges")}
        first = get(node, "/exchanges/%2F?page=1&sort=message_stats.publish_in&sort_reverse=true")
        for row in (listed["shop"], get(node, "/exchanges/%2F/shop"), first["items"][0]):
            self.assertEqual([10, 20], stats(row, "publish_in", "publish_out"))
        printed = {row["name"]: row
                   for row in self.rows(node, "list_exchanges", "name", "messages_delayed")}
        for row in (listed["later"], get(node, "/exchanges/%2F/later"), printed["later"]):
            self.assertEqual(2, row["messages_delayed"])

    def check_clients(self, node):
        connections = get(node, "/connections")
        self.assertEqual(5, len(connections))
        listed = {row["name"]: row for row in get(node, "/channels")}
        columns = ("name", "consumer_count", "messages_unacknowledged")
        printed = {row["name"]: row for row in self.rows(node, "list_channels", *columns)}
        for connection in connections:
            role = connection["user_provided_name"].split()[0]
            works = int(role == "worker")
            at = "/connections/" + quoted(connection["name"])
            self.assertEqual([works] * 2, [row["consumers"] for row in (connection, get(node, at))])
            nested, = get(node, at + "/channels")
            item = get(node, "/channels/" + quoted(nested["name"]))
            expected = dict(zip(columns, (nested["name"], works, 4 * works)))
            for row in (nested, item, listed[item["name"]], printed[item["name"]]):
                self.assertEqual(expected, part(row, expected))
            for row in (nested, item, listed[item["name"]]):
                self.assertEqual([6 * (role == "publisher"), 7 * works, 3 * works],
                                 stats(row, "publish", "deliver", "ack"))
            self.assertEqual(works, len(item["consumer_details"]))

    def check_consumers(self, node):
        listed = get(node, "/consumers")
        paged = get(node, "/consumers/%2F?page=1&sort=unacknowledged_ms")["items"]
        nested = [one for kind in KINDS
                  for one in get(node, f"/queues/%2F/{kind}")["consumer_details"]]
        self.assertEqual(6, len(listed + paged + nested))
        for row in listed + paged + nested:
            self.assertEqual(f"worker {row['queue']['name']}",
                             row["channel_details"].get("user_provided_name"))
            self.assertEqual(4, row["messages_unacknowledged"])
            self.assertIn(row["unacknowledged_ms"],
                          range(1, int((time.time() - self.held_since + 2) * 1000)))
        self.assertCountEqual([row["consumer_tag"] for row in listed], [
            row["consumer_tag"] for row in self.rows(node, "list_consumers", "consumer_tag")])

    def check_metrics(self):
        for key, name in QUEUE_METRICS.items():
            self.assertCountEqual([(f'vhost="/",queue="{kind}"', QUEUE[key]) for kind in KINDS],
                                  self.samples(f"queue_{name}"))
        for name, total in (("channel_consumers", 2), ("channel_messages_unacked", 8),
                            ("channel_messages_acked_total", 6), ("connection_channels", 5),
                            ("channel_messages_published_total", 12)):
            self.assertEqual(total, sum(value for _, value in self.samples(name)), name)

    def test_with_clients_at_followers(self):
        self.run_workload()
        for check in (self.check_queues, self.check_totals, self.check_exchanges,
                      self.check_clients, self.check_consumers):
            for node in self.nodes:
                with self.subTest(check.__name__, node=node.name):
                    check(node)
        self.check_metrics()

    def test_a_queue_is_idle_since_its_last_use(self):
        time.sleep(2)
        declared = time.time()
        self.channel(self.nodes[0], "owner").queue_declare("idle")
        for node in self.nodes:
            await_true(lambda: "idle_since" in get(node, "/queues")[0],
                       lambda: get(node, "/queues"))
            for row in (get(node, "/queues")[0], get(node, "/queues/%2F/idle")):
                since = datetime.datetime.fromisoformat(row["idle_since"]).timestamp()
                self.assertGreater(since, declared - 1)

    def test_a_name_or_a_client_id_finds_one_connection(self):
        for number in range(12):
            self.ctl(self.nodes[0], "set_parameter", "shovel", f"s{number}", json.dumps(
                {"src-uri": "amqp://", "src-queue": f"from{number}",
                 "dest-uri": "amqp://", "dest-queue": f"to{number}"}))
        device = Connection(self.nodes[1].broker.ports["mqtt"])
        self.addCleanup(device.close)
        device.connect("thermostat")
        for node in self.nodes:
            rows = []

            def has_all_connections():
                rows[:] = get(node, "/connections")
                return len(rows) == 25

            await_true(has_all_connections, lambda: rows)
            self.assertEqual({1}, set(collections.Counter(row["name"] for row in rows).values()))
            self.assertEqual(1, get(node, "/connections?page=1&name=thermo")["filtered_count"])

    def test_an_alarm_names_its_node(self):
        full = self.nodes[2]
        self.ctl(full, "set_disk_free_limit", "900TB")
        alarm = {"node": self.name(full), "resource": "disk"}
        for node in self.nodes:
            text = "free disk space alarm" + (f" on node {self.name(full)}\n" * (node is not full))
            await_true(lambda: text in self.ctl(node, "alarms"), node.log)
            self.assertIn(text, self.ctl(node, "status"))
            self.assertIn(text, self.ctl(node, "check_alarms", code=69))
            self.assertEqual([alarm], self.rows(node, "alarms")["node_alarms"])
            self.assertEqual([alarm], [part(one, alarm) for one in node.status()["alarms"]])
            self.assertEqual([self.name(full)], [
                row["name"] for row in get(node, "/nodes") if row["disk_free_alarm"]])
            self.ctl(node, "check_local_alarms", code=69 if node is full else 0)


if __name__ == "__main__":
    leveret_broker.main()
