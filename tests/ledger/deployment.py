"""The brokers of a scenario: one node or three, whose ports stay the same through restarts."""

import contextlib
import http.client
import json
import logging
import socket
import subprocess
import time
from pathlib import Path

import amqp

import durable_files
from cluster_nodes import Cluster, Node, PortHolder
from management_api import basic
from polling import await_true

HERE = Path(__file__).resolve().parent
# A client gives up its connection after this time without a reply.
REPLY_S = 30
PORT_KEYS = {"amqp": "listeners.tcp.default=127.0.0.1:", "http": "management.tcp.port=",
             "mqtt": "mqtt.listeners.tcp.1=127.0.0.1:", "stomp": "stomp.listeners.tcp.1=127.0.0.1:",
             "sqs": "sqs.tcp.port="}
SETTINGS = ["management.tcp.ip=127.0.0.1", "sqs.tcp.ip=127.0.0.1", "journal.size=8MB"]

# py-amqp warns of each delivery that crosses the close of its channel.
logging.getLogger("amqp").setLevel(logging.ERROR)


class Refused(Exception):
    """The broker has replied with an error."""


def amqp_connection(port, **login):
    connection = amqp.Connection(f"127.0.0.1:{port}", connect_timeout=REPLY_S,
                                 read_timeout=REPLY_S, write_timeout=REPLY_S, **login)
    connection.connect()
    return connection


@contextlib.contextmanager
def one_write(connection):
    """Sends what is written to the socket meanwhile together, as a client with a buffer does."""
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    yield
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)


def api(node, verb, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", node.ports["http"], timeout=REPLY_S)
    try:
        connection.request(verb, "/api" + path, body if body is None else json.dumps(body),
                           {"Authorization": basic("guest", "guest")})
        response = connection.getresponse()
        text = response.read()
    finally:
        connection.close()
    if response.status >= 300:
        raise Refused(f"{verb} {path}: {response.status} {text[:300]}")
    return json.loads(text) if text else None


def ctl(node, *words):
    done = subprocess.run([node.ctl_binary, "ctl", "--data-dir", node.data, "-q", *map(str, words)],
                          capture_output=True, text=True)
    if done.returncode != 0:
        raise Refused(f"{words[0]}: {done.returncode} {done.stdout}{done.stderr}")
    return done.stdout


def eventually(condition, what):
    """Waits for the condition. An error counts as false."""
    errors = [""]

    def holds():
        try:
            return condition()
        except (OSError, Refused, LookupError) as error:
            errors[0] = repr(error)
            return False
    await_true(holds, lambda: f"waited in vain until {what} {errors[0]}")


class Deployment:
    def __init__(self, directory, size=1, replicates=False, relayed=False):
        directory.mkdir()
        self.directory = directory
        self.cluster = None
        if size > 1:
            self.cluster = Cluster(directory, size, size, relayed, None if replicates else "none")
        self.nodes = self.cluster.nodes if self.cluster else [Node(directory, "n0", None)]
        self._holders = []
        for node in self.nodes:
            holders = {name: PortHolder() for name in PORT_KEYS}
            self._holders += holders.values()
            node.ports = {name: holder.number for name, holder in holders.items()}
            node.settings += SETTINGS + [f"{PORT_KEYS[name]}{port}"
                                         for name, port in node.ports.items()]
            node.power = None

    def embed(self):
        """Runs the node inside a program that has in-process clients."""
        self.nodes[0].binary = HERE / "client_host.py"

    def watch_syncs(self, seed):
        library = durable_files.compile_library(self.directory)
        for node in self.nodes:
            node.power = durable_files.PowerCut(library, node.data, node.directory / "shadow", seed)
            node.environment |= node.power.environment

    def control_syncs(self):
        """Prepares stall_syncs(). It must follow watch_syncs()."""
        library = self.directory / "host_faults.so"
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library,
                        HERE.parent / "integration/helpers/host_faults.c"], check=True)
        for node in self.nodes:
            switch = node.directory / "faults"
            switch.write_bytes(bytes(16))
            node.environment["LD_PRELOAD"] += f" {library}"
            node.environment["LEVERET_FAULTS"] = str(switch)

    def stall_syncs(self, stalled):
        """The syncs of these nodes hang, and those of the others go on."""
        for node in self.nodes:
            with (node.directory / "faults").open("r+b") as switch:
                switch.write(bytes([node in stalled]))

    def start(self, nodes=None):
        for node in nodes or self.nodes:
            if node.power:
                node.power.begin()
            node.start(self.cluster.settings(node) if self.cluster else node.settings)
        for node in nodes or self.nodes:
            node.await_ready()
        if self.cluster and not nodes:
            self.cluster.await_streams()

    def await_agreement(self):
        """Waits until every node routes as the others do."""
        eventually(lambda: len({json.dumps(api(node, "GET", "/bindings"))
                                for node in self.nodes}) == 1, "all nodes have the bindings")

    def lengths(self):
        """Returns the messages of each queue that should end up empty, or None if it is down."""
        return {one["name"]: one.get("messages") for one in api(self.nodes[0], "GET", "/queues")
                if one.get("type") != "stream" and not one["name"].startswith("amq.mqtt.")}

    def sweep(self):
        """Empties the queues, and returns the queue of each body."""
        found = {}
        connection = amqp_connection(self.nodes[0].ports["amqp"])
        for one in api(self.nodes[0], "GET", "/queues"):
            channel, name = connection.channel(), one["name"]
            try:
                if one.get("type") == "stream":
                    found |= dict.fromkeys(read_stream(connection, channel, name), name)
                    continue
                while message := channel.basic_get(name, no_ack=True):
                    found[bytes(message.body)] = name
            except amqp.ChannelError:
                continue  # The queue is reserved, or down.
        connection.collect()
        return found

    def crashes(self):
        return [f"node {node.name} has exited with {node.broker.process.returncode}"
                for node in self.nodes if not node.broker.is_running()]

    def close(self):
        for node in self.nodes:
            if node.broker and node.broker.is_running():
                node.broker.kill()
        if self.cluster:
            self.cluster.close()
        for holder in self._holders:
            holder.socket.close()


def read_stream(connection, channel, name):
    bodies = []
    count = channel.queue_declare(name, passive=True).message_count
    channel.basic_qos(0, 65_535, False)
    channel.basic_consume(name, arguments={"x-stream-offset": "first"},
                          callback=lambda message: bodies.append(bytes(message.body)))
    give_up = time.monotonic() + REPLY_S
    while len(bodies) < count and time.monotonic() < give_up:
        connection.drain_events(timeout=REPLY_S)
    return bodies
