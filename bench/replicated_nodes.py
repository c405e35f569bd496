"""What bench/replicated.py measures.

Three nodes that keep a queue together, Leveret's or RabbitMQ's, and a broker
alone.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from importlib import import_module
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "tests" / "integration/helpers"))

# None of them has types.
pika: Any = import_module("pika")
peers: Any = import_module("peers")
polling: Any = import_module("polling")
cluster_nodes: Any = import_module("cluster_nodes")
leveret_broker: Any = import_module("leveret_broker")

# As `leveret bench` names the first one of `--queue-prefix q`.
QUEUE = "q-0"


class Nodes:
    """Of one cluster; its queue belongs to the client that comes."""

    name = ""
    # The write calls of its processes carry no network traffic.
    writes_only_files = True
    persistent = pika.BasicProperties(delivery_mode=2)
    queue_arguments: dict[str, Any] = {}
    # For so long clients are watched after a node was lost that way.
    patience_s = {signal.SIGKILL: 4, signal.SIGSTOP: 4}

    def ports(self) -> list[int]:
        raise NotImplementedError

    def connect(self, place: int) -> Any:
        return pika.BlockingConnection(
            pika.ConnectionParameters("127.0.0.1", self.ports()[place]))

    def make_queue(self) -> None:
        """An empty one."""
        connection = self.connect(0)
        channel = connection.channel()
        channel.queue_delete(QUEUE)
        channel.queue_declare(
            QUEUE, durable=True, arguments=self.queue_arguments)
        connection.close()

    def server_of_queue(self) -> int:
        """The place of the node that serves it."""
        return 0

    def await_all(self) -> None:
        """Until the cluster is whole again."""


class SingleNode(Nodes):
    name = "one node"

    def __init__(self, folder: Path, binary: str) -> None:
        self.broker = leveret_broker.Broker(folder)
        self.broker.binary = binary

    def start(self) -> None:
        self.broker.start()

    def close(self) -> None:
        self.broker.kill()

    def ports(self) -> list[int]:
        return [self.broker.port]

    def pids(self) -> list[int]:
        return [self.broker.process.pid]


class LeveretNodes(Nodes):
    def __init__(self, scratch: Path, binary: str, name: str, settings: list[str]) -> None:
        self.name = name
        self.cluster = cluster_nodes.Cluster(
            scratch, 3, hint=3, replicate="durable")
        self.binary = binary
        for node in self.cluster.nodes:
            node.binary = node.ctl_binary = binary
            node.settings = settings

    def start(self) -> None:
        self.cluster.start()
        self.cluster.await_ready()

    def close(self) -> None:
        self.cluster.close()

    def ports(self) -> list[int]:
        return [node.broker.port for node in self.cluster.nodes]

    def pids(self) -> list[int]:
        return [node.broker.process.pid for node in self.cluster.nodes]

    def server_of_queue(self) -> int:
        found: list[str] = []

        def known() -> bool:
            said = subprocess.run(
                [self.binary, "ctl", "-q", "--data-dir",
                 str(self.cluster.nodes[0].data), "list_queues", "name",
                 "leader", "--formatter", "json"],
                capture_output=True, text=True, check=False)
            rows = json.loads(said.stdout) if said.returncode == 0 else []
            found[:] = [row["leader"] for row in rows if row["name"] == QUEUE]
            return bool(found and found[0])

        polling.await_true(known, lambda: f"nobody serves {QUEUE}")
        return next(place for place, node in enumerate(self.cluster.nodes)
                    if found[0].startswith(f"{node.name}@"))

    def bring_back(self, place: int) -> None:
        """One that got SIGKILL."""
        node = self.cluster.nodes[place]
        node.broker.process.wait()
        self.cluster.start([node])
        node.await_ready()

    def await_all(self) -> None:
        self.cluster.await_members(3)


class RabbitMqNode(peers.RabbitMq):  # type: ignore[misc]
    """It comes back to its own folder."""

    def __init__(self, folder: Path, epmd_port: int, first: str, server: str) -> None:
        super().__init__(server=server)
        self.folder = folder
        self.port = peers.free_port()
        self.tls_settings: dict[str, str] = {}
        folder.mkdir()
        self.arguments, self.environment = self.command()
        self.environment["ERL_EPMD_PORT"] = str(epmd_port)
        self.node_name = self.environment["RABBITMQ_NODENAME"]
        with open(folder / "rabbitmq.conf", "a", encoding="ascii") as conf:
            conf.write("cluster_formation.peer_discovery_backend"
                       " = classic_config\n"
                       "cluster_formation.classic_config.nodes.1"
                       f" = {first or self.node_name}\n")
        cookie = folder / ".erlang.cookie"
        cookie.write_text("of-this-run-alone", encoding="ascii")
        cookie.chmod(0o400)

    def start(self) -> None:
        with open(self.folder / "output.log", "ab") as log:
            self.process = subprocess.Popen(
                self.arguments, env={**os.environ, **self.environment},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True)
        self.await_first_answer(time.monotonic())
        self.pid = self.server_pid()


class RabbitMqNodes(Nodes):
    """All that they listen on is loopback, the port mapper too."""

    name = "RabbitMQ"
    writes_only_files = False
    queue_arguments = {"x-queue-type": "quorum"}
    # Who hangs is missed after 6 to 10 s.
    patience_s = {signal.SIGKILL: 4, signal.SIGSTOP: 15}

    def __init__(self, scratch: Path, place_of_server: str) -> None:
        server = peers.rabbitmq_server_in(place_of_server)
        if not server:
            sys.exit(f"there is no rabbitmq-server in {place_of_server}")
        epmd_port = peers.free_port()
        self.nodes: list[RabbitMqNode] = []
        for place in range(3):
            first = self.nodes[0].node_name if self.nodes else ""
            self.nodes.append(
                RabbitMqNode(scratch / f"rabbitmq{place}", epmd_port, first, server))

    def start(self) -> None:
        # The others join the first one.
        for node in self.nodes:
            node.start()

    def close(self) -> None:
        for node in self.nodes:
            node.stop()

    def ports(self) -> list[int]:
        return [node.port for node in self.nodes]

    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    def bring_back(self, place: int) -> None:
        self.nodes[place].process.wait()
        self.nodes[place].start()
