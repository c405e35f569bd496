"""Health checks in a failing cluster, and recovery after the loss of its majority."""

import json
import re
import shlex
import signal
import socket
import urllib.error
import urllib.request
from pathlib import Path

import pika

import leveret_broker
from cluster_nodes import Cluster, Node, OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true

MANUAL = Path(__file__).resolve().parents[3] / "docs" / "cluster-recovery.md"
LEADERS = "quorum-queues-without-elected-leaders"
BODIES = [str(number).encode() for number in range(20)]


def manual_commands(heading):
    """Returns the arguments of each `leveret ctl` line in the manual's section."""
    section = MANUAL.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [shlex.split(line, comments=True)
            for line in re.findall(r"^ *leveret ctl (.*)$", section, re.M)]


class FailingCluster(OperateCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def fill(self, channel, queue, bodies=BODIES):
        channel.queue_declare(queue, durable=True)
        for body in bodies:
            channel.basic_publish("", queue, body, pika.BasicProperties(delivery_mode=2))

    def delay(self, channel, queue, milliseconds):
        channel.exchange_declare("later", "x-delayed-message", durable=True,
                                 arguments={"x-delayed-type": "direct"})
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, "later", queue)
        channel.basic_publish("later", queue, b"delayed",
                              pika.BasicProperties(headers={"x-delay": milliseconds}))

    def delayed(self, node):
        rows = self.ctl(node, "-q", "list_exchanges", "name", "messages_delayed",
                        "--formatter", "json")
        return next(row["messages_delayed"] for row in json.loads(rows) if row["name"] == "later")

    def drain(self, channel, queue):
        bodies = []
        while (body := channel.basic_get(queue, auto_ack=True)[2]) is not None:
            bodies.append(body)
        return bodies

    def check(self, node, name):
        """Returns the status and the body of an HTTP health check."""
        request = urllib.request.Request(
            f"http://127.0.0.1:{node.broker.http_port}/api/health/checks/{name}",
            headers={"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})
        try:
            with urllib.request.urlopen(request) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)

    def await_check(self, node, name, status):
        await_true(lambda: self.check(node, name)[0] == status,
                   lambda: f"{name}: {self.check(node, name)}\n{node.log()}")
        return self.check(node, name)[1]


@needs_own_broker
class Checks(FailingCluster):
    def test_a_node_is_critical_until_its_messages_are_replicated(self):
        cluster = self.cluster(replicate="none")
        home, other, _ = cluster.nodes
        channel = self.channel(home)
        self.fill(channel, "q")
        self.delay(channel, "due", 3_600_000)
        self.ctl(home, "await_online_quorum_plus_one")
        self.ctl(home, "set_global_parameter", "cluster_replicate", '"durable"')
        self.ctl(home, "await_online_quorum_plus_one")
        home.broker.kill()
        self.await_check(other, f"{LEADERS}/all-vhosts", 200)
        self.assertEqual(BODIES, self.drain(self.channel(other), "q"))
        await_true(lambda: self.delayed(other) == 1, other.log)

        self.ctl(other, "backup", str(self.directory / "backup"))
        restored = Node(self.directory, "restored", 0)
        (self.directory / "backup").rename(restored.data)
        self.addCleanup(restored.stop)
        self.assertEqual(1, self.delayed(restored.start([]).await_ready()))

    def test_a_replica_that_makes_no_progress_does_not_count(self):
        cluster = self.cluster(replicate="durable")
        home, _, hung = cluster.nodes
        self.fill(self.channel(home), "q")
        self.await_check(home, "node-is-quorum-critical", 200)
        leveret_broker.suspend(hung.broker.process)
        self.assertIn("queue 'q' in vhost '/' would lose quorum",
                      self.ctl(home, "check_if_node_is_quorum_critical", code=69))
        hung.broker.process.send_signal(signal.SIGCONT)
        self.ctl(home, "await_online_quorum_plus_one")

        # A replica that has missed more than the log holds is online before it has the messages.
        hung.broker.kill()
        self.fill(self.channel(home), "q", [bytes(500_000)] * 60)
        cluster.start([hung])
        self.ctl(home, "await_online_quorum_plus_one")
        rows = json.loads(self.ctl(home, "-q", "quorum_status", "q", "--formatter", "json"))
        self.assertEqual(["follower", "follower", "leader"],
                         sorted(row["Raft State"] for row in rows))
        self.assertIn("copies the queues of shard", hung.log())

    def test_a_node_without_a_cluster_is_not_healthy(self):
        cluster = Cluster(self.directory, 3, 3)
        self.addCleanup(cluster.close)
        node = cluster.nodes[0]
        cluster.start([node])
        await_true(node.status, node.log)
        self.assertIn("has not joined", self.ctl(node, "node_health_check", code=69))
        # The node has no users yet, so only its control socket answers HTTP requests.
        for name in ("metadata-store/initialized", "metadata-store/initialized/with-data"):
            with socket.socket(socket.AF_UNIX) as client:
                client.connect(str(node.data / "leveret.sock"))
                client.sendall(f"GET /api/health/checks/{name} HTTP/1.1\r\n"
                               "Host: localhost\r\n\r\n".encode())
                self.assertIn(b" 503 ", client.recv(100))


@needs_own_broker
class Recovery(FailingCluster):
    def expect_failing_checks(self, node):
        queues = self.await_check(node, f"{LEADERS}/all-vhosts/pattern/%5Eq", 503)["queues"]
        self.assertEqual(["q"], [queue["name"] for queue in queues])
        self.assertEqual(503, self.check(node, f"{LEADERS}/vhost/%2F")[0])
        self.assertEqual(200, self.check(node, f"{LEADERS}/vhost/%2F/pattern/nothing")[0])
        for name in ("ready-to-serve-clients", "is-in-service", "virtual-hosts",
                     "node-is-mirror-sync-critical"):
            self.await_check(node, name, 503)
        self.assertIn("queue 'q'", self.ctl(
            node, "check_for_quorum_queues_without_an_elected_leader", code=69))
        self.assertIn("does not reach", self.ctl(node, "node_health_check", code=69))
        self.ctl(node, "check_virtual_hosts", code=69)

    def test_the_manuals_procedure_restores_what_the_survivor_has(self):
        cluster = self.cluster(replicate="durable")
        leader, survivor, third = cluster.nodes
        old_id = survivor.status()["leveret"]["cluster_id"]
        channel = self.channel(leader)
        channel.queue_declare("elsewhere", durable=True, auto_delete=True)
        self.fill(channel, "q", [])
        self.delay(channel, "due", 3_600_000)
        self.ctl(leader, "add_user", "ada", "secret")
        self.await_check(survivor, "ready-to-serve-clients", 200)
        self.ctl(survivor, "check_for_quorum_queues_without_an_elected_leader")
        self.assertIn("a majority", self.ctl(survivor, "recover_cluster", code=69))

        # Every confirm now needs the survivor, which does not learn that the last is committed.
        third.broker.kill()
        self.fill(channel, "q")
        leader.broker.kill()
        self.expect_failing_checks(survivor)
        outputs = [self.ctl(survivor, *words) for words in manual_commands("Recover the cluster")]
        self.assertIn("queue 'elsewhere' in vhost '/'", outputs[-1])
        self.assertIn(self.name(third), outputs[-1])
        self.assertIn("queue 'elsewhere' in vhost '/'", outputs[0])
        self.assertNotEqual(old_id, survivor.status()["leveret"]["cluster_id"])
        self.assertIn("ada", self.ctl(survivor, "list_users"))
        self.assertEqual(1, self.delayed(survivor))

        cluster.start([third])
        survivor.await_log("are never merged")
        self.assertEqual([self.name(survivor)], survivor.status()["disk_nodes"])
        *reset, await_nodes, await_copies = manual_commands("Add nodes again")
        for words in reset:
            self.ctl(third, *words)
        leader.wipe()
        cluster.start([leader])
        self.ctl(survivor, *await_nodes)
        self.ctl(survivor, *await_copies)
        cluster.await_members(3)
        survivor.broker.kill()
        leader.await_ready()
        self.await_check(leader, f"{LEADERS}/all-vhosts", 200)
        channel = self.channel(leader)
        self.assertEqual(BODIES, self.drain(channel, "q"))
        await_true(lambda: self.delayed(leader) == 1, leader.log)
        self.fill(channel, "new")
        self.assertEqual(BODIES, self.drain(channel, "new"))


if __name__ == "__main__":
    leveret_broker.main()
