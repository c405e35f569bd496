"""bench/floor.cc is a lower bound only if it delivers everything that a broker would."""

import json
import os
import subprocess
import tempfile
import unittest

from cluster_nodes import PortHolder
from leveret_broker import LEVERET, spawn
from polling import await_true

CONFIRMED = ("--persistent", "--confirm", "1")


class Floor(unittest.TestCase):
    def setUp(self):
        file = self.enterContext(tempfile.NamedTemporaryFile())
        holder = PortHolder()
        self.addCleanup(holder.socket.close)
        self.url = f"amqp://guest:guest@127.0.0.1:{holder.number}"
        floor = self.enterContext(spawn([os.environ["FLOOR"], str(holder.number), file.name]))
        self.addCleanup(floor.kill)
        await_true(lambda: self.bench("--messages", "1").returncode == 0, lambda: "no answer")

    def bench(self, *options):
        return subprocess.run([LEVERET, "bench", "--url", self.url, "--json", "--size", "200",
                               *options], capture_output=True, text=True)

    def consumed(self, *options):
        done = self.bench(*options)
        self.assertEqual(0, done.returncode, done.stdout + done.stderr)
        return json.loads(done.stdout)["consumed"]

    def test_the_rows_with_waiting_clients(self):
        self.assertEqual(400, self.consumed(*CONFIRMED, "--producers", "20", "--messages", "400",
                                            "--ack", "10", "--prefetch", "20", "--drain"))
        self.assertEqual(50, self.consumed("--rpc", "--messages", "50", "--drain"))
        self.consumed(*CONFIRMED, "--consumers", "0", "--messages", "50", "--keep")
        self.assertEqual(50, self.consumed("--get", "--ack", "1", "--producers", "0", "--declare",
                                           "none", "--messages", "50", "--drain"))
