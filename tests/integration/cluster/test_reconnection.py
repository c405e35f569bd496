"""Many clients reconnect to a cluster at once, while other programs saturate the processors."""

import asyncio
import os
import resource
import subprocess
import sys
import unittest

import pika
from pika.adapters.asyncio_connection import AsyncioConnection

from cluster_nodes import OperateCase

# A long run takes 5,000.
CLIENTS = int(os.environ.get("LEVERET_CLIENTS", "150"))


class Subscriber:
    """It consumes from an exclusive queue, and connects again whenever its connection ends."""

    def __init__(self, port, subscribed):
        self.parameters = pika.ConnectionParameters(
            "127.0.0.1", port, heartbeat=0, socket_timeout=300, stack_timeout=300)
        self.subscribed = subscribed
        self.reconnects = True
        self.connect()

    def connect(self, *_):
        if self.reconnects:
            self.connection = AsyncioConnection(
                self.parameters, self.open_channel, self.connect, self.connect)

    def open_channel(self, connection):
        connection.channel(on_open_callback=self.subscribe)

    def subscribe(self, channel):
        channel.queue_declare("", exclusive=True)
        channel.queue_bind("", "amq.fanout")
        channel.basic_consume("", lambda *_: None, callback=self.subscribed.put_nowait)


class Reconnection(OperateCase):
    async def reconnect_all(self, cluster):
        subscribed = asyncio.Queue()
        clients = [Subscriber(cluster.nodes[number % 3].broker.port, subscribed)
                   for number in range(CLIENTS)]
        for _ in clients:
            await subscribed.get()
        await asyncio.gather(*(asyncio.to_thread(self.ctl, node, "close_all_connections", "test")
                               for node in cluster.nodes))
        for _ in clients:
            await subscribed.get()
        for client in clients:
            client.reconnects = False

    def test_nobody_is_expelled(self):
        files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        cluster = self.cluster(replicate="durable")
        for _ in os.sched_getaffinity(0):
            busy = self.enterContext(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            self.addCleanup(busy.kill)
        asyncio.run(self.reconnect_all(cluster))
        for node in cluster.nodes:
            self.assertEqual(1, node.log().count("this node is in service"))
            self.assertNotIn("is expelled", node.log())


if __name__ == "__main__":
    unittest.main()
