"""cluster.replicate = policy: ha-mode decides what three nodes keep."""

import base64
import json
import urllib.error
import urllib.request

import pika

import leveret_broker
from cluster_nodes import OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true

PERSISTENT = pika.BasicProperties(delivery_mode=2)
BY_POLICY = ("set_global_parameter", "cluster_replicate", '"policy"')


@needs_own_broker
class ReplicatePolicyTest(OperateCase):
    settings = (
        "management.tcp.ip=127.0.0.1",
        "management.tcp.port=0",
        "sqs.tcp.ip=127.0.0.1",
        "sqs.tcp.port=0",
    )

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def call(self, node, method, path, body=None):
        request = urllib.request.Request(
            f"http://127.0.0.1:{node.broker.http_port}/api/{path}",
            method=method,
            data=None if body is None else json.dumps(body).encode(),
            headers={
                "Authorization": "Basic "
                + base64.b64encode(b"guest:guest").decode()
            },
        )
        with urllib.request.urlopen(request) as answer:
            text = answer.read()
            return json.loads(text) if text else None

    def queue(self, node, name):
        return self.call(node, "GET", f"queues/%2F/{name}")

    def create_by_sqs(self, node, name):
        request = urllib.request.Request(
            f"http://127.0.0.1:{node.broker.ports['sqs']}",
            json.dumps({"QueueName": name}).encode(),
            {
                "X-Amz-Target": "AmazonSQS.CreateQueue",
                "Content-Type": "application/x-amz-json-1.0",
            },
        )
        with urllib.request.urlopen(request) as answer:
            self.assertIn("QueueUrl", json.loads(answer.read()))

    def decide_by_policy(self, node):
        """As soon as it has heard which versions the others have."""

        def accepted():
            try:
                self.ctl(node, *BY_POLICY)
            except AssertionError:
                return False
            return True

        await_true(accepted, node.log)

    def await_copies(self, node, name, copies=3):
        """Until other nodes have all messages of the queue."""

        def copied():
            try:
                queue = self.queue(node, name)
            except urllib.error.HTTPError as error:
                # A node that hangs for a moment learns of the queue late.
                self.assertEqual(404, error.code)
                return False
            return (
                len(queue.get("members", ())) == copies
                and len(queue["synchronised_slave_nodes"]) == copies - 1
            )

        await_true(copied, lambda: f"{self.queue(node, name)}{node.log()}")

    def test_imported_policies_of_mirrored_queues_replicate(self):
        cluster = self.cluster(replicate="policy")
        home, other, third = cluster.nodes
        definitions = {
            "policies": [
                {
                    "vhost": "/",
                    "name": "ha",
                    "pattern": "^ha\\.",
                    "apply-to": "queues",
                    "definition": {
                        "ha-mode": "exactly",
                        "ha-params": 2,
                        "ha-sync-mode": "automatic",
                    },
                    "priority": 0,
                }
            ],
            "queues": [
                {
                    "vhost": "/",
                    "name": name,
                    "durable": True,
                    "auto_delete": False,
                    "arguments": {},
                }
                for name in ("ha.orders", "plain")
            ],
        }
        self.call(home, "POST", "definitions", definitions)
        self.await_copies(other, "ha.orders")
        queue = self.queue(third, "ha.orders")
        nodes = {self.name(node) for node in cluster.nodes}
        mirrors = nodes - {queue["node"]}
        for field in (
            "slave_nodes",
            "synchronised_slave_nodes",
            "recoverable_slaves",
        ):
            self.assertEqual(mirrors, set(queue[field]), field)
        self.assertEqual(nodes, set(queue["members"]))
        self.assertEqual(nodes, set(queue["online"]))
        self.assertEqual(queue["node"], queue["leader"])
        self.assertEqual(("classic", "ha"), (queue["type"], queue["policy"]))
        self.assertEqual(
            definitions["policies"][0]["definition"],
            queue["effective_policy_definition"],
        )
        plain = self.queue(third, "plain")
        self.assertNotIn("slave_nodes", plain)
        self.assertNotIn("members", plain)
        rows = json.loads(
            self.ctl(
                home,
                "-q",
                "list_queues",
                "name",
                "policy",
                "slave_pids",
                "leader",
                "--formatter",
                "json",
            )
        )
        listed = {row["name"]: row for row in rows}
        self.assertEqual("ha", listed["ha.orders"]["policy"])
        self.assertEqual(queue["node"], listed["ha.orders"]["leader"])
        self.assertEqual(
            mirrors,
            {
                pid.strip("<>").rsplit(".", 3)[0]
                for pid in listed["ha.orders"]["slave_pids"]
            },
        )
        self.assertEqual("", listed["plain"]["slave_pids"])

    def test_clearing_the_parameter_returns_to_the_default(self):
        home, other, _ = self.cluster(replicate=None).nodes
        self.ctl(home, "set_global_parameter", "cluster_replicate", '"none"')
        self.ctl(other, "clear_global_parameter", "cluster_replicate")
        stored = self.call(other, "GET", "global-parameters/cluster_replicate")
        self.assertEqual("durable", stored["value"])
        self.channel(other).queue_declare("later", durable=True)
        self.await_copies(other, "later")

    def test_a_policy_that_comes_later_moves_its_queues_in(self):
        cluster = self.cluster(replicate="quorum")
        home, other, third = cluster.nodes
        at_home = self.channel(home)
        for name in ("late", "plain"):
            at_home.queue_declare(name, durable=True)
        for number in range(500):
            at_home.basic_publish("", "late", str(number), PERSISTENT)
        policy = ("set_policy", "ha", "^late$", '{"ha-mode":"all"}')
        self.ctl(other, *policy)
        self.assertNotIn("members", self.queue(other, "late"))
        self.decide_by_policy(other)
        self.await_copies(third, "late")
        self.ctl(home, "await_online_synchronized_mirror")
        self.assertNotIn("members", self.queue(third, "plain"))
        # The queue stays replicated without the policy.
        self.ctl(other, "clear_policy", "ha")
        at_home.basic_publish("", "late", "500", PERSISTENT)
        home.broker.kill()
        bodies = []
        for method, _, body in self.channel(third).consume(
            "late", inactivity_timeout=60
        ):
            self.assertIsNotNone(method, third.log())
            bodies.append(int(body))
            if len(bodies) == 501:
                break
        self.assertEqual(list(range(501)), bodies)

    def test_a_default_type_makes_queues_that_are_replicated(self):
        cluster = self.cluster(replicate="policy")
        home, other, _ = cluster.nodes
        of_vhost = ("update_vhost_metadata", "/")
        self.ctl(home, *of_vhost, "--default-queue-type", "quorum")
        self.channel(other).queue_declare("amqp", durable=True)
        self.call(other, "PUT", "queues/%2F/http", {"durable": True})
        self.create_by_sqs(other, "sqs")
        for name in ("amqp", "http", "sqs"):
            queue = self.queue(home, name)
            self.assertEqual("quorum", queue["type"], name)
            self.assertEqual(3, len(queue["members"]), name)


if __name__ == "__main__":
    leveret_broker.main()
