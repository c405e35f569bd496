"""Links between nodes with TLS: a cluster that is switched over node by node
under its clients, and certificates that are not accepted."""

import socket
import ssl
import threading
import unittest

import pika

from certificates import Authority
from cluster_nodes import Cluster, OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true

# A node's greeting without TLS: magic, version, verdict, name, challenge.
GREETING = b"LVRT\x03\0\0" + bytes(range(16))
NOT_ENCRYPTED = 4


class Work:
    """A client that publishes and fetches until it is told to stop."""

    def __init__(self, node, queue):
        self.node = node
        self.queue = queue
        self.done = 0
        self.failure = None
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        try:
            connection = connect(self.node)
            channel = connection.channel()
            channel.confirm_delivery()
            while not self.over.wait(0.01):
                pass_on(channel, self.queue, str(self.done).encode())
                self.done += 1
            hang_up(connection)
        except Exception as failure:  # pylint: disable=broad-except
            self.failure = failure

    def stop(self):
        self.over.set()
        self.thread.join()
        if self.failure:
            raise self.failure
        return self.done


def pass_on(channel, queue, body):
    channel.basic_publish("", queue, body, mandatory=True)
    got = channel.basic_get(queue, auto_ack=True)[2]
    if got != body:
        raise AssertionError(f"{queue}: {got} in place of {body}")


def declared(node, queue):
    connection = connect(node)
    try:
        connection.channel().queue_declare(queue, passive=True)
        return True
    except pika.exceptions.ChannelClosedByBroker:
        return False
    finally:
        hang_up(connection)


@needs_own_broker
class LinkTlsTest(OperateCase):
    def setUp(self):
        super().setUp()
        self.authority = self.new_authority("authority")

    def new_authority(self, name):
        directory = self.directory / name
        directory.mkdir()
        return Authority(directory, name)

    def issue(self, node, authority=None):
        """As most certificates of servers are: no client's."""
        return (authority or self.authority).issue(
            node.name, purpose="serverAuth")

    def switch(self, node, mode, authority=None, prefix="ssl_options"):
        authority = authority or self.authority
        certificate, key = self.issue(node, authority)
        node.settings = [
            f"cluster.tls.mode={mode}",
            f"{prefix}.cacertfile={authority.file}",
            f"{prefix}.certfile={certificate}", f"{prefix}.keyfile={key}"]

    def restart(self, cluster, node):
        self.assertEqual(0, node.stop())
        cluster.start([node])
        node.await_ready()

    def declare(self, cluster, home, queue):
        """There, until every node serves it."""
        connection = connect(home)
        connection.channel().queue_declare(queue, durable=True)
        hang_up(connection)
        for node in cluster.nodes:
            await_true(lambda node=node: declared(node, queue), node.log)

    def check_pairs(self, cluster):
        """Each node serves the queues of each other one."""
        for home in cluster.nodes:
            self.declare(cluster, home, f"at {home.name}")
            for node in cluster.nodes:
                connection = connect(node)
                channel = connection.channel()
                channel.confirm_delivery()
                pass_on(channel, f"at {home.name}", node.name.encode())
                hang_up(connection)

    def shown(self, node):
        """The certificate that peers see at the port where others may speak
        without TLS."""
        context = ssl.create_default_context(cafile=self.authority.file)
        context.check_hostname = False
        context.load_cert_chain(
            self.authority.path(f"{node.name}.pem"),
            self.authority.path(f"{node.name}.key"))
        with socket.create_connection(("127.0.0.1", node.port)) as plain, \
                context.wrap_socket(plain) as encrypted:
            self.assertEqual("TLSv1.3", encrypted.version())
            return encrypted.getpeercert()["serialNumber"]

    def test_by_default_peers_speak_only_tls(self):
        cluster = self.cluster()
        self.check_pairs(cluster)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        address = ("127.0.0.1", cluster.nodes[0].port)
        with socket.create_connection(address) as plain:
            plain.sendall(GREETING)
            self.assertEqual(NOT_ENCRYPTED, plain.recv(100)[5])
        with socket.create_connection(address) as plain, \
                context.wrap_socket(plain) as encrypted:
            self.assertEqual("TLSv1.3", encrypted.version())

    def test_a_node_without_certificates_has_none_that_expires(self):
        node = self.cluster().nodes[0]
        self.ctl(node, "check_certificate_expiration")
        self.assertEqual("", self.ctl(node, "-q", "certificates"))

    def test_certificates_are_brought_in_node_by_node(self):
        cluster = self.cluster()
        for verify in ("verify_none", "verify_peer"):
            for node in cluster.nodes:
                self.switch(node, "required")
                node.settings.append(f"cluster.tls.verify={verify}")
                self.restart(cluster, node)
                cluster.await_members(3)
        self.check_pairs(cluster)

    def test_a_cluster_is_switched_over_node_by_node(self):
        cluster = Cluster(self.directory, 3, 3)
        self.addCleanup(cluster.close)
        nodes = cluster.nodes
        for node in nodes:
            node.settings = ["cluster.tls.mode=off"]
        cluster.start()
        cluster.await_ready()
        cluster.await_members(3)
        for mode in ("optional", "required"):
            for i, node in enumerate(nodes):
                queue = f"{node.name} becomes {mode}"
                self.declare(cluster, nodes[i - 1], queue)
                work = Work(nodes[i - 2], queue)
                self.switch(node, mode)
                self.restart(cluster, node)
                self.check_pairs(cluster)
                self.assertGreater(work.stop(), 0)
            if mode == "optional":
                nodes[0].await_log("are not encrypted: it has closed the")
        for node in nodes:
            with socket.create_connection(("127.0.0.1", node.port)) as plain:
                plain.sendall(GREETING)
                self.assertEqual(NOT_ENCRYPTED, plain.recv(100)[5])

        before = self.shown(nodes[0])
        self.issue(nodes[0])
        await_true(lambda: self.shown(nodes[0]) != before, nodes[0].log)
        nodes[0].await_log("cluster.tls: certificates have changed")
        self.restart(cluster, nodes[1])
        self.check_pairs(cluster)

    def test_a_certificate_of_another_authority_is_refused_with_the_remedy(
            self):
        cluster = Cluster(self.directory, 3, 3)
        self.addCleanup(cluster.close)
        *members, stranger = cluster.nodes
        for node in members:
            self.switch(node, "required", prefix="cluster.tls")
        self.switch(stranger, "required", self.new_authority("other"))
        cluster.start()
        cluster.await_members(2, members)
        stranger.await_log("is not a peer of this node: its certificate is not "
                           "accepted: certificate verify failed")
        stranger.await_log("(check cluster.tls.certfile there and "
                           "cluster.tls.cacertfile here)")
        members[0].await_log("refused a connection from 127.0.0.1")

        self.switch(stranger, "required")
        stranger.broker.kill()
        cluster.start([stranger])
        cluster.await_members(3)


if __name__ == "__main__":
    unittest.main()
