"""Ports, the ready line and await_startup all wait for the import of load_definitions."""

import json
import socket
import subprocess

import pika

import leveret_broker
from cluster_nodes import Cluster, OperateCase, PortHolder
from leveret_broker import LEVERET, Broker, needs_own_broker
from polling import await_true

# The import must take longer than a client needs to connect.
QUEUES = 20_000


def accepts(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@needs_own_broker
class ReadyAfterDefinitions(OperateCase):
    def setUp(self):
        super().setUp()
        self.files = self.directory / "definitions"
        self.files.mkdir()
        self.write_files(QUEUES)

    def write_files(self, queues):
        self.write("1.json", vhosts=[{"name": "/"}], queues=[
            {"name": f"q{i}", "vhost": "/"} for i in range(queues)])
        # The last file creates the user, and it needs what the first one defines.
        self.write(
            "2.json", users=[{"name": "app", "password": "pw"}],
            permissions=[{"user": "app", "vhost": "/", "configure": "", "write": ".*", "read": ""}],
            bindings=[{"source": "amq.direct", "vhost": "/", "destination": f"q{queues - 1}",
                       "routing_key": "last"}])

    def write(self, name, **definitions):
        (self.files / name).write_text(json.dumps(definitions))

    def launch(self, *settings):
        broker = Broker(self.directory / "data", [f"load_definitions={self.files}", *settings])
        broker.launch()
        self.addCleanup(broker.kill)
        return broker

    def hold_port(self):
        holder = PortHolder()
        self.addCleanup(holder.socket.close)
        return holder.number

    def run_ctl(self, *words):
        return subprocess.run([LEVERET, "ctl", "--data-dir", self.directory / "data", *words],
                              capture_output=True, check=False).returncode

    def publish(self, port):
        """Raises if the login fails or the message is unroutable."""
        login = pika.PlainCredentials("app", "pw")
        with pika.BlockingConnection(
                pika.ConnectionParameters("127.0.0.1", port, credentials=login)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish("amq.direct", "last", b"x", mandatory=True)

    def test_the_ready_line(self):
        self.publish(self.launch().await_ready().port)

    def test_await_startup(self):
        port = self.hold_port()
        self.launch(f"listeners.tcp.default=127.0.0.1:{port}")
        self.assertEqual(0, self.run_ctl("await_startup"))
        self.publish(port)
        self.assertEqual(0, self.run_ctl("check_running"))

    def test_the_amqp_port(self):
        port = self.hold_port()
        broker = self.launch(f"listeners.tcp.default=127.0.0.1:{port}")
        await_true(lambda: accepts(port), broker.log_text, pause_s=0.001)
        self.publish(port)

    def test_the_http_ports(self):
        ports = [self.hold_port(), self.hold_port()]
        broker = self.launch(
            "management.tcp.ip=127.0.0.1", f"management.tcp.port={ports[0]}",
            "sqs.tcp.ip=127.0.0.1", f"sqs.tcp.port={ports[1]}")
        await_true(lambda: any(map(accepts, ports)), broker.log_text, pause_s=0.001)
        self.assertEqual(0, self.run_ctl("authenticate_user", "app", "pw"))
        broker.await_ready()
        for port in ports:
            with socket.create_connection(("127.0.0.1", port)) as client:
                client.sendall(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
                self.assertEqual(b"HTTP/", client.recv(5))

    def test_a_failed_import_is_never_ready(self):
        self.write("3.json", queues=[{"name": "q", "vhost": "missing"}])
        broker = self.launch()
        self.assertEqual(78, broker.process.wait())
        broker.decided.wait()
        self.assertEqual("", broker.printed)

    def test_start_app_after_a_reset(self):
        port = self.hold_port()
        self.launch(f"listeners.tcp.default=127.0.0.1:{port}").await_ready()
        for verb in ("stop_app", "reset", "start_app"):
            self.assertEqual(0, self.run_ctl(verb), verb)
        self.publish(port)

    def test_every_node_of_a_cluster(self):
        self.write_files(100)
        cluster = Cluster(self.directory, 3, 3)
        cluster.discovery.append(f"load_definitions={self.files}")
        self.addCleanup(cluster.close)
        cluster.start()
        for node in cluster.nodes:
            self.publish(node.await_ready().broker.port)
        first, second, _ = cluster.nodes
        self.ctl(first, "-n", "n0@localhost", "ping")
        self.assertIn(self.name(second), self.ctl(first, "-n", "n1@localhost", "stop", code=69))


if __name__ == "__main__":
    leveret_broker.main()
