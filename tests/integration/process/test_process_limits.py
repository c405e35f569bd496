"""The broker goes on where the process comes to its limits: descriptors, a
full volume for its log."""

import resource
import signal
import socket
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import pika

import leveret_broker
import small_volume
from leveret_broker import Broker, needs_own_broker
from polling import await_true

FEW = 1024
PERSISTENT = pika.BasicProperties(delivery_mode=2)


class LimitsCase(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-limits-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def start(self, *settings, descriptors=None):
        """`descriptors`: soft and hard limit, as prlimit takes them."""
        prefix = ["prlimit", f"--nofile={descriptors}"] if descriptors else []
        broker = Broker(self.directory / "data", settings, None,
                        self.directory / "log", prefix)
        self.addCleanup(broker.kill)
        return broker.start()

    def ctl(self, *words):
        done = subprocess.run(
            [leveret_broker.LEVERET, "ctl", "--data-dir",
             str(self.directory / "data"), *words],
            capture_output=True, text=True, check=False)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout

    def connect(self, broker):
        return pika.BlockingConnection(
            pika.ConnectionParameters("127.0.0.1", broker.port, heartbeat=0))


class Traffic:
    """A publisher and a consumer that have been there from the start."""

    def __init__(self, case, broker):
        self.publisher = case.connect(broker).channel()
        self.publisher.confirm_delivery()
        self.publisher.queue_declare("q", durable=True)
        self.consumer = case.connect(broker).channel()
        self.consumer.basic_qos(prefetch_count=50)
        self.number = 0

    def go_on(self, count, octets=100):
        """Raises where a message is not confirmed, or does not come."""
        for _ in range(count):
            body = str(self.number).encode().ljust(octets)
            self.publisher.basic_publish("", "q", body, PERSISTENT)
            self.number += 1
        for method, _, _ in self.consumer.consume("q", inactivity_timeout=60):
            if method is None:
                raise AssertionError(f"{count} messages have not come")
            self.consumer.basic_ack(method.delivery_tag)
            count -= 1
            if count == 0:
                break


@needs_own_broker
class DescriptorsTest(LimitsCase):
    def test_the_soft_limit_becomes_the_hard_one(self):
        broker = self.start(descriptors="256:4096")
        told = resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE)
        self.assertEqual(4096, told[0])

    def test_the_store_waits_for_a_free_descriptor(self):
        broker = self.start("journal.size=4MB")
        traffic = Traffic(self, broker)
        limit = broker.process.pid, resource.RLIMIT_NOFILE
        soft, hard = resource.prlimit(*limit)
        # The first round needs a new segment, and the second one may need a table too.
        for _ in range(2):
            resource.prlimit(*limit, (3, hard))
            relief = threading.Timer(1, resource.prlimit, (*limit, (soft, hard)))
            relief.start()
            self.addCleanup(relief.join)
            traffic.go_on(80, octets=100_000)
            relief.join()
        traffic.publisher.connection.close()
        traffic.consumer.connection.close()
        self.assertEqual(0, broker.stop(), broker.log_text())

    def test_clients_leave_some_for_the_others(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard < 3 * FEW:
            self.skipTest(f"2,000 clients need more than {hard} descriptors")
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE,
                        (soft, hard))
        broker = self.start("journal.size=64MB", "management.tcp.port=0",
                            "management.tcp.ip=127.0.0.1",
                            "pre_login.connections_per_source_max=0",
                            descriptors=f"{FEW}:{FEW}")
        traffic = Traffic(self, broker)
        traffic.go_on(100)
        idle = [socket.create_connection(("127.0.0.1", broker.port))
                for _ in range(2000)]
        self.addCleanup(lambda: [one.close() for one in idle])
        broker.await_log("connections are refused")
        # The journal takes several new segments.
        traffic.go_on(1000, octets=100_000)
        self.assertIn("q", self.ctl("list_queues", "name"))
        with socket.create_connection(("127.0.0.1", broker.http_port)) as one:
            one.sendall(b"GET /api/overview HTTP/1.0\r\n\r\n")
            self.assertIn(b"401", one.recv(100))
        self.assertEqual(1, broker.log_text().count("connections are refused"))
        for one in idle:
            one.close()

        def is_served():
            try:
                self.connect(broker).close()
                return True
            except (OSError, pika.exceptions.AMQPError):
                return False

        await_true(is_served, broker.log_text)
        self.assertEqual(0, broker.stop(), broker.log_text())


@needs_own_broker
class LogTest(LimitsCase):
    def in_own_mounts(self, run):
        """A thread of its own: its mounts are nobody else's."""
        failures = []

        def guarded():
            try:
                lack = small_volume.lacks()
                if lack:
                    raise unittest.SkipTest(lack)
                run()
            except BaseException as failure:  # pylint: disable=broad-except
                failures.append(failure)

        thread = threading.Thread(target=guarded)
        thread.start()
        thread.join()
        if failures:
            raise failures[0]

    def test_a_full_volume(self):
        self.in_own_mounts(self.fill_the_logs_volume)

    def fill_the_logs_volume(self):
        volume = small_volume.SmallVolume(self.directory / "logs", "64k")
        path = volume.directory / "leveret.log"
        broker = self.start(f"log.file={path}", "log.file.level=debug",
                            "log.console=false")
        traffic = Traffic(self, broker)
        volume.fill()
        for _ in range(100):
            self.connect(broker).close()
        traffic.go_on(100)
        broker.await_log("No space left on device; the broker continues")
        self.assertEqual(1, broker.log_text().count("No space left"))
        volume.free()
        self.connect(broker).close()
        broker.await_log("is written again")
        self.assertRegex(path.read_text(),
                         r"\[warning\] \d+ lines are missing here\n")
        traffic.go_on(100)
        self.assertEqual(0, broker.stop(), broker.log_text())

    def test_a_file_that_cannot_be_opened_again(self):
        path = self.directory / "leveret.log"
        broker = self.start(f"log.file={path}", "log.console=false")
        traffic = Traffic(self, broker)
        path.rename(self.directory / "leveret.log.1")
        path.mkdir()
        broker.process.send_signal(signal.SIGHUP)
        broker.await_log("cannot be opened again: Is a directory")
        traffic.go_on(10)
        path.rmdir()
        self.connect(broker).close()
        await_true(path.exists, broker.log_text)
        self.assertEqual(0, broker.stop(), broker.log_text())


if __name__ == "__main__":
    unittest.main()
