"""The web page of a cluster whose nodes fail. What it cannot count is unknown, and never 0."""

import base64
import json
import urllib.request

import pika

import leveret_broker
from browser import blank_tab
from cluster_nodes import OperateCase, connect
from page_case import HOSTILE, log_in

QUORUM = {"x-queue-type": "quorum"}


@leveret_broker.needs_own_broker
class Outage(OperateCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")

    def fill(self, node, name, count, arguments=None):
        with connect(node) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare(name, durable=True, arguments=arguments)
            for _ in range(count):
                channel.basic_publish("", name, b"x")

    def get(self, node, path, body=None):
        request = urllib.request.Request(
            f"http://127.0.0.1:{node.broker.http_port}/api{path}",
            None if body is None else json.dumps(body).encode(),
            headers={"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()})
        with urllib.request.urlopen(request) as response:
            return json.load(response)

    def test_every_node_counts_all_messages_of_a_virtual_host(self):
        cluster = self.cluster()
        cluster.await_streams()
        first, second, third = cluster.nodes
        self.ctl(first, "add_vhost", "empty")
        self.fill(first, "a", 2)
        self.fill(second, "b", 3)
        for node in cluster.nodes:
            page = self.get(node, "/vhosts?page=1&page_size=1&sort=messages&sort_reverse=true"
                                  "&columns=name,messages,unavailable_queues")
            self.assertEqual([{"name": "/", "messages": 5, "unavailable_queues": 0}], page["items"])
        vhost = self.get(third, "/vhosts/%2F?lengths_age=60&lengths_incr=5")
        self.assertEqual(5, vhost["messages_ready_details"]["samples"][0]["sample"])
        self.assertEqual(0, self.get(third, "/vhosts/empty")["messages"])

        second.broker.kill()
        self.assertEqual({"messages": 2, "unavailable_queues": 1},
                         self.get(third, "/vhosts/%2F?columns=messages,unavailable_queues"))
        self.assertEqual(1, self.get(third, "/overview")["unavailable_queues"])

    def test_any_node_shows_and_drops_delayed_messages(self):
        cluster = self.cluster(replicate="durable")
        cluster.await_streams()
        with connect(cluster.nodes[0]) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.exchange_declare("later", "x-delayed-message", durable=True,
                                     arguments={"x-delayed-type": "direct"})
            for body in "abc":
                channel.basic_publish("later", "", body, pika.BasicProperties(
                    headers={"x-delay": 3_600_000}))
        at = "/exchanges/%2F/later/delayed"
        for node, expected in zip(cluster.nodes, ("abc", "bc", "c")):
            seen = self.get(node, f"{at}/peek", {})["messages"]
            self.assertEqual(expected, "".join(one["payload"] for one in seen))
            drop = {"positions": [seen[0]["position"]], "drop": True}
            self.assertEqual(1, self.get(node, f"{at}/move", drop)["moved"])

    def test_counts_are_unknown_while_nodes_are_down(self):
        cluster = self.cluster(replicate="quorum")
        home, second, third = cluster.nodes
        self.fill(home, HOSTILE, 7, QUORUM)
        self.fill(home, "orders", 4, QUORUM)
        self.fill(third, "single", 2)
        page = blank_tab(self)
        address = f"http://127.0.0.1:{home.broker.http_port}/"
        log_in(page, address)

        def legend(*values):
            page.until(lambda: [one.text for one in page.all(".chart dd")][:len(values)] ==
                       list(values), f"no legend {values}")
        legend("13", "0")
        page.reads("3 of 3")
        # The declaring node leads only if its shard is available and has had no election.
        page.until(
            lambda: f'{self.name(self.queue_leader(cluster, "orders"))}\t3 of 3' in page.text,
            "no leader")

        third.broker.kill()
        page.reads("2 queues have 2 of 3 replicas and are available.")
        page.reads(f"{self.name(third)} is down.")
        page.reads("single is unavailable")
        legend("at least 11", "unknown")
        page.click("orders")
        page.reads(f"{self.name(third)} (down)")
        page.driver.get(f"{address}#/vhosts")
        page.reads("at least 11")
        self.assertEqual([], page.errors())

        page.driver.get(f"{address}#/")
        second.broker.kill()
        page.reads("cannot check a login")
        self.assertIn("does not reach a majority", page.first("main > :first-child").text)

        cluster.start([second])
        page.driver.get(f"{address}#/")
        page.reads_no("does not reach a majority")
        legend("at least 11")


if __name__ == "__main__":
    leveret_broker.main()
