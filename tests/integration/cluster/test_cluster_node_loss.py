"""Clients with default options keep working when a cluster loses a node or a link."""

import os
import select
import signal
import subprocess
import sys
import unittest

import pika

import leveret_broker
import node_network
from chaos_clients import BROKEN, PERSISTENT, connected
from cluster_chaos import NODES, QUEUES, Round, until
from cluster_nodes import Cluster, OperateCase, PortHolder, connect, hang_up
from leveret_broker import needs_own_broker
from polling import GIVE_UP_S, await_true

HELPERS = leveret_broker.ROOT / "tests/integration/helpers"


@needs_own_broker
class NodeLossTest(OperateCase):
    def setUp(self):
        super().setUp()
        self.nodes = Cluster(self.directory, 3, hint=3, replicate=None)
        self.addCleanup(self.nodes.close)
        self.ports = [PortHolder() for _ in self.nodes.nodes]
        for node, port in zip(self.nodes.nodes, self.ports):
            self.addCleanup(port.socket.close)
            node.settings = [f"listeners.tcp.default=127.0.0.1:{port.number}"]
        self.nodes.start()
        self.nodes.await_ready()
        self.nodes.await_streams()
        self.log = self.directory / "client.log"

    def kill_each_node(self, check):
        """Calls check(round) once before the first kill, and then while each node is down."""
        check(0)
        for number, node in enumerate(self.nodes.nodes, 1):
            node.broker.kill()
            check(number)
            if node is not self.nodes.nodes[-1]:
                self.rejoin(node)

    def rejoin(self, node):
        """A node is ready once it reaches the leader, but the next kill needs its other link."""
        others = self.others(self.nodes, node)
        ends = [end for other in others for end in ((node, other), (other, node))]

        def streams():
            return [one.log().count(f"there is a stream to {to.name}@") for one, to in ends]

        before = streams()
        self.nodes.start([node])
        node.await_ready()
        await_true(lambda: all(now > then for now, then in zip(streams(), before)), node.log)

    def spawn(self, *arguments, **options):
        with open(self.log, "ab") as log:
            process = leveret_broker.spawn(
                [sys.executable, "-B", *arguments], cwd=HELPERS, start_new_session=True,
                **{"stdout": log, "stderr": log, **options})
        self.addCleanup(self.kill_group, process)
        return process

    @staticmethod
    def kill_group(process):
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        process.communicate()

    def client_log(self):
        return self.log.read_text(errors="replace")

    def test_transient_queues_end_with_their_node(self):
        dead = self.leader(self.nodes)
        survivor = self.others(self.nodes, dead)[0]
        owner, other = connect(dead), connect(survivor)
        self.addCleanup(hang_up, owner)
        self.addCleanup(hang_up, other)
        channel = owner.channel()
        for name in ("shared", "own"):
            channel.queue_declare(name, exclusive=name == "own")
            channel.queue_bind(name, "amq.fanout")
        channel = other.channel()
        channel.confirm_delivery()
        dead.broker.kill()
        for name in ("shared", "own"):
            channel.queue_declare(name, exclusive=name == "own")
        with self.assertRaises(pika.exceptions.UnroutableError):
            channel.basic_publish("amq.fanout", "", b"", mandatory=True)

    def test_celery(self):
        os.environ.update(
            CELERY_URL=";".join(f"amqp://127.0.0.1:{port.number}" for port in self.ports),
            CELERY_QUEUE="celery", CELERY_MARKS=str(self.directory), PYTHONWARNINGS="ignore")
        sys.modules.pop("celery_app", None)
        import celery_app
        self.addCleanup(celery_app.app.close)
        worker = self.spawn("-m", "celery", "-A", "celery_app", "worker", "-c", "1",
                            "--loglevel", "INFO")

        def has_run(name):
            self.assertIsNone(worker.poll(), self.client_log())
            # Celery publishes without confirms, so a task can vanish with its node.
            celery_app.leaves_mark.delay(name)
            return (self.directory / name).exists()

        def answers_ping():
            with celery_app.app.connection_for_write() as connection:
                connection.ensure_connection(interval_start=0)
                return celery_app.app.control.ping(connection=connection, limit=1)

        def check(number):
            await_true(lambda: has_run(f"task.{number}"), self.client_log, pause_s=0.3)
            await_true(answers_ping, self.client_log)

        self.kill_each_node(check)

    def test_oslo_messaging(self):
        hosts = ",".join(f"guest:guest@127.0.0.1:{port.number}" for port in self.ports)
        service = self.spawn(HELPERS.parent / "cluster/oslo_rpc_app.py",
                             f"rabbit://{hosts}/", text=True,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)

        def check(number):
            print(number, file=service.stdin, flush=True)
            answered, _, _ = select.select([service.stdout], [], [], GIVE_UP_S)
            self.assertTrue(answered, self.client_log())
            self.assertEqual(f"{number}\n", service.stdout.readline(), self.client_log())

        self.kill_each_node(check)


@needs_own_broker
class CutLinkTest(OperateCase):
    def test_one_of_two_nodes_without_a_link_serves_all_queues(self):
        network = node_network.make(NODES)
        if not network.has_namespaces:
            self.skipTest("network namespaces cannot be made here")
        cluster = Round(network, 1, self.directory, "durable")
        self.addCleanup(cluster.close)
        for node in cluster.nodes:
            cluster.launch(node)
        cluster.await_whole()
        cluster.declare()
        cluster.await_three_copies()

        def serves(node):
            try:
                with connected(node) as connection:
                    channel = connection.channel()
                    channel.confirm_delivery()
                    channel.queue_declare(f"new.{node.number}", durable=True)
                    for queue in QUEUES:
                        channel.basic_publish("", queue, b"", PERSISTENT, mandatory=True)
                return True
            except BROKEN:
                return False

        def is_expelled(node):
            return "this node leaves service" in node.log()[logged[node]:]

        first, second, third = cluster.nodes
        for pair, beside in (((first, second), third), ((second, third), first)):
            logged = {node: len(node.log()) for node in cluster.nodes}
            network.cut(*(node.number for node in pair))
            until(lambda pair=pair: any(map(is_expelled, pair)), "one of the two leaves service")
            staying, = (node for node in pair if not is_expelled(node))
            for node in (staying, beside):
                until(lambda node=node: serves(node), f"node {node.number} serves all queues")
                self.assertFalse(is_expelled(node))
            until(lambda beside=beside: cluster.ctl(
                beside, "check_if_node_is_quorum_critical").returncode, "the third node is needed")
            network.repair()
            for node in pair:
                until(lambda node=node: serves(node), f"node {node.number} serves all queues")


if __name__ == "__main__":
    unittest.main()
