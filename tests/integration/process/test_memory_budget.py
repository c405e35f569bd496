"""What cannot be paged out is charged what it costs, and is refused before the memory alarm."""

import re
import ssl
import struct
import subprocess
from pathlib import Path

import certificates
from leveret_broker import LEVERET, main, needs_own_broker
from management_api import ManagementCase
from polling import await_true
from raw_amqp import RawConnection, method, publish_bytes


def queues(count, first):
    return {"queues": [{"vhost": "/", "name": f"q{n}", "durable": True}
                       for n in range(first, first + count)]}


@needs_own_broker
class Budget(ManagementCase):
    durable = True
    settings = (*ManagementCase.settings, "management.tcp.ip=127.0.0.1",
                "total_memory_available_override_value=160MiB")

    def setUp(self):
        super().setUp()
        if re.search("lib[at]san", Path(f"/proc/{self.broker.process.pid}/maps").read_text()):
            self.skipTest("a sanitizer changes the sizes")

    def measured(self):
        status = Path(f"/proc/{self.broker.process.pid}/status").read_text()
        return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) * 1024

    def client(self):
        client = RawConnection(self.broker.host_port)
        self.addCleanup(client.socket.close)
        return client

    def charged(self):
        """Returns the sum that a refusal reports. A policy this large never fits."""
        reason = self.done(400, "PUT", "/policies/%2F/p", {
            "pattern": "", "definition": {"ha-mode": "nodes", "ha-params": ["n" * 250] * 20000}})
        found = re.search(r"take (\d+) .* clients (\d+) and transactions (\d+)", reason.text)
        return sum(map(int, found.groups()))

    def assert_charged_as_measured(self, add):
        measured = self.measured()
        add()
        measured = self.measured() - measured
        charged = self.charged()
        self.assertGreater(charged, 0.8 * measured)
        self.assertLess(charged, 2.5 * measured)

    def test_connections(self):
        self.assert_charged_as_measured(lambda: [self.client() for _ in range(800)])

    def test_tls_connections(self):
        authority = certificates.Authority(self.directory)
        self.broker.stop()
        self.broker.settings += certificates.settings(*authority.issue("server"))
        self.broker.start()
        context = ssl.create_default_context(cafile=authority.file)

        def connect(count):
            for _ in range(count):
                client = RawConnection(f"127.0.0.1:{self.broker.tls_port}", context=context)
                self.addCleanup(client.socket.close)
        connect(1)
        self.assert_charged_as_measured(lambda: connect(200))

    def test_channels(self):
        def add():
            for client in self.client(), self.client():
                client.send(b"".join(method(n, 20, 10, b"\0") for n in range(2, 2000)))
                for _ in range(2, 2000):
                    client.expect(20, 11)
        self.assert_charged_as_measured(add)

    def test_consumers_that_have_had_a_message(self):
        def add():
            for n in range(3000):
                client.consume("q", f"consumer{n}")
            for _ in range(3000):
                client.send(publish_bytes("", "q", b"x", persistent=False))
                client.ack(client.read_delivery().tag)
        client = self.client()
        client.declare_queue("q", durable=False)
        self.assert_charged_as_measured(add)

    def test_a_transaction_of_small_messages(self):
        def add():
            client.send(publish_bytes("", "q", b"x" * 20) * 50_000)
            client.message_count("q")
        client = self.client()
        client.declare_queue("q")
        client.call(90, 10, b"", 11)
        self.assert_charged_as_measured(add)

    def run_shovels(self, count, uris):
        for n in range(count):
            self.done(201, "PUT", f"/parameters/shovel/%2F/s{n}", {"value": shovel(uris)})
        await_true(lambda: [one["state"] for one in self.get("/shovels")] == ["running"] * count)

    def test_shovels(self):
        self.assert_charged_as_measured(lambda: self.run_shovels(100, uris=1))

    def test_shovels_with_many_uris(self):
        self.assert_charged_as_measured(lambda: self.run_shovels(4, uris=1000))

    def test_a_shovel_with_too_many_uris_is_refused(self):
        answer = self.done(400, "PUT", "/parameters/shovel/%2F/s", {"value": shovel(1001)})
        self.assertIn("more than 1000 URIs", answer.text)

    def test_queues_are_refused_before_the_alarm_until_the_watermark_is_raised(self):
        count = 0
        while self.ask("POST", "/definitions", queues(2000, count)).status == 204:
            count += 2000
            self.assertLess(count, 30_000)
        self.assertGreaterEqual(count, 8000)
        self.client().consume("q0")
        self.assertNotIn("memory alarm", self.broker.log_text())
        self.ctl("set_vm_memory_high_watermark", "0.8")
        self.done(204, "POST", "/definitions", queues(2000, count))

    def test_a_transaction_that_keeps_the_alarm_on_is_rolled_back(self):
        client = self.client()
        client.declare_queue("q")
        client.call(90, 10, b"", 11)
        client.send(publish_bytes("", "q", b"x" * 100_000) * 250)
        client.message_count("q")
        self.ctl("set_vm_memory_high_watermark", "absolute", str(self.measured() - 10_000_000))
        self.assertEqual(506, struct.unpack_from(">H", client.expect(10, 50))[0])
        client.socket.close()
        self.broker.await_log("memory alarm cleared")

    def ctl(self, *words):
        subprocess.run([LEVERET, "ctl", "--data-dir", str(self.broker.data_dir), *words],
                       check=True, capture_output=True)


def shovel(uris):
    return {"src-uri": ["amqp://"] * uris, "src-queue": "a", "dest-uri": "amqp://",
            "dest-queue": "b"}


if __name__ == "__main__":
    main()
