"""A stop waits for nobody outside: not for DNS servers, discovery services or
other nodes that do not answer. Signals and the end of the input cause one."""

import os
import signal
import socket
import subprocess
import tempfile
import unittest

import pika

from chaos_clients import AMQP_PORT, BROKEN
from discovered_cluster import DiscoveryCase
from leveret_broker import LEVERET, needs_own_broker, spawn, suspend
from polling import await_true

# Every wait for something silent is longer than this.
GIVE_UP_S = 60
FORMATION = "cluster_formation"


class SilentNames:
    """The machine's only DNS server, which never answers."""

    def __init__(self, network):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((network.server, 53))
        self.socket.settimeout(GIVE_UP_S)
        with tempfile.NamedTemporaryFile("w", delete=False) as file:
            file.write(f"nameserver {network.server}\n"
                       "options timeout:30 attempts:5\n")
        self.file = file.name
        os.chmod(self.file, 0o644)
        # The network is of this process alone, and so are its mounts.
        subprocess.run(["mount", "--bind", self.file, "/etc/resolv.conf"],
                       check=True)

    def await_question(self, label):
        while label.encode() not in self.socket.recv(512):
            pass

    def close(self):
        subprocess.run(["umount", "/etc/resolv.conf"], check=True)
        os.unlink(self.file)
        self.socket.close()


@needs_own_broker
class StopTest(DiscoveryCase):
    def setUp(self):
        super().setUp()
        if not self.network.has_namespaces:
            self.skipTest("network namespaces cannot be made here")

    def stop(self, node):
        node.process.send_signal(signal.SIGTERM)
        try:
            code = node.process.wait(GIVE_UP_S)
        except subprocess.TimeoutExpired:
            self.fail(f"it does not stop:\n{node.log()}")
        self.assertEqual(0, code, node.log())
        self.assertNotIn("the shutdown is not clean", node.log())

    def stop_while_asking(self, mechanism, label, *settings):
        names = SilentNames(self.network)
        self.addCleanup(names.close)
        cluster = self.cluster(mechanism, size=1, hint=3)
        cluster.launch(settings=settings)
        names.await_question(label)
        self.stop(cluster.nodes[0])

    def test_while_a_peers_name_is_looked_up(self):
        self.stop_while_asking(
            "classic_config", "absent",
            f"{FORMATION}.classic_config.nodes.2=absent.test:31001")

    def test_while_dns_discovery_asks(self):
        self.stop_while_asking(
            "dns", "absent", f"{FORMATION}.dns.hostname=absent.test",
            f"{FORMATION}.dns.servers.1={self.network.server}:53",
            f"{FORMATION}.dns.timeout=30000")

    def test_while_a_services_name_is_looked_up(self):
        self.stop_while_asking("consul", "absent",
                               f"{FORMATION}.consul.host=absent.test")

    def test_while_registered_with_a_silent_service(self):
        cluster = self.cluster("consul", size=1)
        relay = cluster.service.start_behind(None, cluster.nodes)
        cluster.launch()
        cluster.await_members()
        [node] = cluster.nodes
        node.await_log("registered with consul")
        relay.fault = "silent"
        self.stop(node)
        self.assertIn("not unregistered: consul does not answer", node.log())

    def test_while_another_node_is_silent(self):
        cluster = self.cluster("classic_config")
        for node in cluster.nodes:
            cluster.launch([node], [
                f"listeners.tcp.default={node.host}:{AMQP_PORT}",
                "loopback_users=none"])
        cluster.await_one_cluster()
        here, away, _ = cluster.nodes
        self.connect(away).channel().queue_declare("q", durable=True)
        client = self.connect(here)
        await_true(lambda: self.is_served(here), lambda: here.log())
        suspend(away.process)
        # The answer to the last one would come from the silent node.
        channel = client.channel()
        for _ in range(100):
            channel.basic_publish("", "q", b"x", pika.BasicProperties(
                delivery_mode=2))
        client._impl._send_method(  # pylint: disable=protected-access
            1, pika.spec.Queue.Declare(queue="q", passive=True))
        client.process_data_events(0.5)
        self.stop(here)

    def is_served(self, node):
        try:
            self.connect(node).channel().queue_declare("q", passive=True)
            return True
        except BROKEN:
            return False

    def connect(self, node):
        connection = []

        def connected():
            try:
                connection.append(pika.BlockingConnection(
                    pika.ConnectionParameters(node.host, AMQP_PORT)))
                return True
            except BROKEN:
                return False

        await_true(connected, lambda: node.log())
        return connection[0]


@needs_own_broker
class ReasonsToStopTest(unittest.TestCase):
    def serve(self, stdin):
        process = spawn(
            [LEVERET, "serve", "--isolated", "--ephemeral",
             "--until-stdin-ends"],
            stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def serve_on_a_pipe(self):
        reading, writing = os.pipe()
        reader = self.enterContext(open(reading, "rb"))
        writer = self.enterContext(open(writing, "wb", buffering=0))
        process = self.serve(reader)
        writer.write(b"ignored\n")
        self.assertTrue(any(b"startup complete" in line
                            for line in process.stdout))
        return process, reader, writer

    def test_the_end_of_a_pipe_that_stays_blocking(self):
        process, reader, writer = self.serve_on_a_pipe()
        self.assertTrue(os.get_blocking(reader.fileno()))
        writer.close()
        self.assertEqual(0, process.wait(GIVE_UP_S))

    def test_the_end_of_a_file(self):
        for path in (os.devnull, __file__):
            with self.subTest(path), open(path, "rb") as file:
                self.assertEqual(0, self.serve(file).wait(GIVE_UP_S))

    def test_a_closed_input_is_an_error(self):
        done = subprocess.run(
            ["sh", "-c", 'exec "$@" <&-', "sh", LEVERET, "serve", "--isolated",
             "--ephemeral", "--until-stdin-ends"],
            capture_output=True, timeout=GIVE_UP_S, check=False)
        self.assertEqual(78, done.returncode)
        self.assertIn(b"standard input is not open", done.stderr)

    def test_an_interrupt_after_a_hangup(self):
        process, _, _ = self.serve_on_a_pipe()
        process.send_signal(signal.SIGHUP)
        process.send_signal(signal.SIGINT)
        self.assertEqual(0, process.wait(GIVE_UP_S))


if __name__ == "__main__":
    unittest.main()
