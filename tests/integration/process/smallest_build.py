"""Checks a build without any optional part: `./dev soak smallest`. LEVERET is its executable."""

import ctypes
import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import pika

from leveret_broker import LEVERET, Broker

CONFIG_EXIT_CODE = 78
LIBRARY = Path(LEVERET).parents[1] / "broker/app/libleveret.so"
SHOVEL = {"src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": "b"}


def run(*arguments):
    return subprocess.run([LEVERET, *map(str, arguments)], capture_output=True, text=True,
                          timeout=120, check=False)


class Smallest(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *settings):
        broker = Broker(self.directory / "data", settings).start()
        self.addCleanup(broker.kill)
        return broker

    def ctl(self, *arguments):
        return run("ctl", "--data-dir", self.directory / "data", *arguments)

    def check_a_message_survives_a_kill(self, *settings):
        broker = self.start(*settings)
        with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("jobs", durable=True)
            channel.basic_publish("", "jobs", b"job", pika.BasicProperties(delivery_mode=2))
        broker.kill()
        broker.start()
        self.assertIn("jobs\t1", self.ctl("list_queues").stdout)
        self.assertEqual(broker.stop(), 0)

    def test_a_standalone_node(self):
        self.check_a_message_survives_a_kill()

    def test_a_member(self):
        self.check_a_message_survives_a_kill(
            "cluster.listener=127.0.0.1:0", "cluster.secret=the secret of this test")

    def test_it_needs_no_library_of_discovery(self):
        for file in (Path(LEVERET), LIBRARY):
            self.assertEqual([], re.findall(rb"lib(?:curl|cares|pugixml)\.so", file.read_bytes()))

    def test_a_key_of_a_missing_part_stops_the_start(self):
        for setting, option in [
                ("management.tcp.port=0", "HTTP_API"), ("management.enabled=true", "HTTP_API"),
                ("prometheus.tcp.port=0", "METRICS"), ("sqs.tcp.port=0", "SQS"),
                ("cluster_formation.peer_discovery_backend=consul", "DISCOVERY"),
                ("cluster_formation.consul.host=127.0.0.1", "DISCOVERY")]:
            with self.subTest(setting):
                ended = run("serve", "--ephemeral", "--set", setting)
                self.assertEqual(ended.returncode, CONFIG_EXIT_CODE)
                self.assertIn(f"LEVERET_{option}=OFF", ended.stderr)

    def test_links_and_their_plugins_are_reported(self):
        (self.directory / "data").mkdir()
        (self.directory / "data/enabled_plugins").write_text("[rabbitmq_prometheus].")
        definitions = self.directory / "definitions.json"
        definitions.write_text(json.dumps({
            "vhosts": [{"name": "/"}],
            "parameters": [{"vhost": "/", "component": "shovel", "name": "s", "value": SHOVEL}]}))
        broker = self.start(f"load_definitions={definitions}")
        broker.await_log("LEVERET_METRICS=OFF")
        broker.await_log("the stored links do not run")
        refused = self.ctl("set_parameter", "shovel", "other", json.dumps(SHOVEL))
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("LEVERET_LINKS=OFF", refused.stderr)

    def test_there_is_no_test_kit(self):
        self.assertIn("LEVERET_KIT=OFF", run("test", "--", "true").stderr)

    def test_the_shared_library_starts_only_a_broker(self):
        library = ctypes.CDLL(str(LIBRARY))
        library.leveret_start.restype = library.leveret_test_start.restype = ctypes.c_void_p
        error = ctypes.create_string_buffer(256)
        self.assertIsNone(library.leveret_test_start(b"", error, ctypes.c_size_t(256)))
        self.assertIn(b"LEVERET_KIT=OFF", error.value)
        broker = library.leveret_start(b"", error, ctypes.c_size_t(256))
        self.assertIsNotNone(broker, error.value)
        library.leveret_stop(ctypes.c_void_p(broker))


if __name__ == "__main__":
    unittest.main(warnings="ignore")
