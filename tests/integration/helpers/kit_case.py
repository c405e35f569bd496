"""KitCase starts `leveret test` for a test case, and calls its protocol."""

import http.client
import json
import os
import subprocess
import tempfile
import unittest
from contextlib import closing, suppress
from pathlib import Path
from urllib.parse import urlsplit

import pika
from pika.exceptions import AMQPError

from leveret_broker import LEVERET, needs_own_broker, spawn

LONG_MS = 60_000
PERSISTENT = pika.BasicProperties(delivery_mode=2)


def request(url, method, path, body, headers):
    """Returns the status and the parsed reply."""
    with closing(http.client.HTTPConnection(urlsplit(url).netloc)) as connection:
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                           headers)
        response = connection.getresponse()
        return response.status, json.loads(response.read() or "null")


@needs_own_broker
class KitCase(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def start(self, *words, **options):
        self.process = spawn([os.path.abspath(LEVERET), "test", *words], stdout=subprocess.PIPE,
                             cwd=self.directory, **options)
        self.enterContext(self.process)
        self.addCleanup(self.process.terminate)
        self.kit = json.loads(self.process.stdout.readline())
        self.bearer = {"Authorization": f"Bearer {self.kit['token']}"}

    def ask(self, method, path, body=None, headers=None):
        return request(self.kit["http_url"], method, path, body,
                       self.bearer if headers is None else headers)

    def post(self, path, **body):
        status, reply = self.ask("POST", path, body)
        self.assertLess(status, 300, reply)
        return reply

    def change(self, node, action):
        return self.post(f"/test/nodes/{node}", do=action)["state"]

    def channel(self, node=0):
        connection = pika.BlockingConnection(
            pika.URLParameters(self.kit["nodes"][node]["amqp_url"]))

        def close():
            with suppress(AMQPError):
                connection.close()

        self.addCleanup(close)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def fill(self, node, *bodies):
        """Publishes to the durable queue `jobs`, and closes the connection."""
        channel = self.channel(node)
        channel.queue_declare("jobs", durable=True)
        for body in bodies:
            channel.basic_publish("", "jobs", body, PERSISTENT)
        channel.connection.close()

    def drain(self, node=0):
        channel = self.channel(node)
        return list(iter(lambda: channel.basic_get("jobs", auto_ack=True)[2], None))
