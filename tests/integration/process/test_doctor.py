"""`leveret doctor` finds what new users get wrong, and whose port it is."""

import os
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from certificates import Authority
from cluster_nodes import Cluster, PortHolder
from leveret_broker import LEVERET, Broker, needs_own_broker


@needs_own_broker
class DoctorTest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(tempfile.mkdtemp(prefix="leveret-doctor-"))
        self.addCleanup(shutil.rmtree, self.directory)
        self.data = self.directory / "data"

    def findings(self, port=0, *settings, before=()):
        """(exit code, what it says)"""
        done = subprocess.run(
            [*before, LEVERET, "doctor", "--data-dir", self.data, "--set",
             f"listeners.tcp.default=127.0.0.1:{port}", *settings],
            capture_output=True, text=True, check=False)
        self.assertEqual("", done.stderr)
        return done.returncode, done.stdout

    def test_all_is_well(self):
        code, said = self.findings()
        self.assertEqual(0, code, said)
        self.assertIn(f"ok       data directory {self.data}: ", said)
        self.assertFalse(self.data.exists())

    def test_it_fails_exactly_if_the_start_does(self):
        authority = Authority(self.directory)
        (certificate, key), (_, other_key) = authority.issue("own"), authority.issue("other")
        missing, homeless = self.directory / "missing", self.directory / "homeless.json"
        homeless.write_text('{"queues": [{"name": "q", "vhost": "absent", "durable": true}]}')
        port = PortHolder()
        self.addCleanup(port.socket.close)
        member = {"cluster.listener": "127.0.0.1:0", "cluster.secret": "secret"}
        for starts, changed in (
                (True, {}), (True, member),
                (False, {"ssl_options.certfile": missing}),
                (False, {"ssl_options.keyfile": other_key}),
                (False, {"load_definitions": missing}),
                (False, {"load_definitions": homeless}),
                (False, {"log.file": self.directory}),
                (False, {"cluster.listener": "127.0.0.1:0"}),
                (False, {**member, "cluster_formation.peer_discovery_backend": "etcd"}),
                (False, {"listeners.ssl.default": f"127.0.0.1:{port.number}",
                         "prometheus.tcp.listener": f"127.0.0.1:{port.number}"})):
            with self.subTest(changed):
                keys = {"listeners.ssl.default": "127.0.0.1:0", "ssl_options.certfile": certificate,
                        "ssl_options.keyfile": key, **changed}
                settings = [f"{name}={value}" for name, value in keys.items()]
                code, said = self.findings(
                    0, *(word for one in settings for word in ("--set", one)))
                self.assertEqual(0 if starts else 1, code, said)
                printed = subprocess.run(
                    [LEVERET, "config", "--data-dir", self.data,
                     *(word for one in settings for word in ("--set", one))], capture_output=True)
                self.assertEqual(0 if starts else 78, printed.returncode, printed.stderr)
                self.assertFalse(self.data.exists())
                broker = Broker(self.data, settings)
                self.addCleanup(broker.log.close)
                broker.start().stop() if starts else self.assertRaises(RuntimeError, broker.start)
                shutil.rmtree(self.data, ignore_errors=True)

    def test_faults_of_a_member(self):
        member = ["cluster.listener=127.0.0.1:0", "cluster.secret=secret"]
        broker = Broker(self.data, member).start()
        self.addCleanup(broker.log.close)
        broker.stop()
        self.assertEqual(0, self.findings()[0], "the only member can do without its cluster")
        cluster = Cluster(self.directory, 2, hint=2)
        self.addCleanup(cluster.close)
        cluster.start()
        cluster.await_members(2)
        cluster.stop()
        self.data = cluster.nodes[0].data
        invalid = self.directory / "invalid.json"
        invalid.write_text('{"exchanges": [{"name": "x", "vhost": "/", "type": "unknown"}]}')
        port = PortHolder()
        self.addCleanup(port.socket.close)
        shared = [f"{name}.listeners.tcp.1=127.0.0.1:{port.number}" for name in ("mqtt", "stomp")]
        for settings, text in (
                ([], "the data directory belongs to a node of a cluster"),
                ([*member, f"load_definitions={invalid}"], "invalid.json"),
                ([*member, *shared], "both have port")):
            code, said = self.findings(0, *(word for one in settings for word in ("--set", one)))
            self.assertEqual(1, code, said)
            self.assertRegex(said, f"problem .*{text}")

    def test_a_port_with_another_broker(self):
        other = Broker(settings=["server.version=3.6.6"]).start()
        self.addCleanup(other.stop)
        code, said = self.findings(other.port)
        self.assertEqual(1, code)
        self.assertRegex(
            said, rf"problem  cannot listen on 127.0.0.1:{other.port}: Address"
            rf" already in use by leveret \(process {other.process.pid}\) of "
            r"user .*\. It answers as RabbitMQ 3\.6\.6\.")

    def test_each_port_has_its_own_key(self):
        """None of them speaks AMQP: their owner is all there is to say."""
        with socket.create_server(("127.0.0.1", 0)) as taken:
            address = f"127.0.0.1:{taken.getsockname()[1]}"
            port = address.split(":")[1]
            for key, settings in (
                    ("management.tcp.port", ["management.tcp.ip=127.0.0.1",
                                             f"management.tcp.port={port}"]),
                    ("prometheus.tcp.port", ["prometheus.tcp.ip=127.0.0.1",
                                             f"prometheus.tcp.port={port}"]),
                    ("sqs.tcp.port", ["sqs.tcp.ip=127.0.0.1",
                                      f"sqs.tcp.port={port}"]),
                    ("cluster.listener", [f"cluster.listener={address}"])):
                with self.subTest(key):
                    code, said = self.findings(0, *(
                        word for one in settings for word in ("--set", one)))
                    self.assertEqual(1, code, said)
                    self.assertRegex(
                        said, rf"problem  cannot listen on {address}: Address "
                        rf"already in use by \S+ \(process {os.getpid()}\) of "
                        rf"user .*\. Stop it, or set another port \({key}\)")

    def test_the_ports_of_its_own_broker(self):
        broker = Broker(self.data).start()
        self.addCleanup(broker.stop)
        code, said = self.findings(broker.port)
        self.assertEqual(0, code, said)
        self.assertIn(f"ok       a broker runs on {self.data}", said)

    def test_a_data_directory_that_cannot_be_made(self):
        (self.directory / "file").touch()
        self.data = self.directory / "file/data"
        code, said = self.findings()
        self.assertEqual(1, code, said)
        self.assertIn(f"problem  data_dir: cannot write to {self.data}", said)

    def test_a_clock_that_is_behind(self):
        self.data.mkdir()
        tomorrow = time.time() + 86400
        os.utime(self.data, (tomorrow, tomorrow))
        code, said = self.findings()
        self.assertEqual(1, code)
        self.assertIn(f"problem  the clock is behind: {self.data} ", said)

    def test_few_open_files(self):
        code, said = self.findings(before=["prlimit", "--nofile=1024"])
        self.assertEqual(0, code)
        self.assertIn("warning  1024 files and connections may be open", said)

    def test_little_memory_lowers_the_message_size(self):
        memory = ("--set", "total_memory_available_override_value=512MiB")
        warning = "warning  messages above 33554432 bytes are rejected"
        self.assertIn(warning, self.findings(0, *memory)[1])
        self.assertNotIn(warning, self.findings(0, *memory, "--set", "max_message_size=32MiB")[1])

    def test_guest_stays_local_beside_another_loopback_user(self):
        code, said = self.findings(0, "--set", "loopback_users.owner=true")
        self.assertEqual(0, code)
        self.assertIn("warning  guest can log in only from this machine", said)

    def test_a_wrong_setting(self):
        code, said = self.findings(0, "--set", "heartbaet=1")
        self.assertEqual(1, code)
        self.assertIn("problem  --set: unknown key 'heartbaet'", said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
