"""`rabbitmq-plugins` opens and closes the default ports, so these cases have their own network."""

import ctypes
import shutil
import socket
import subprocess
import unittest

import leveret_broker
from ctl_case import CtlCase

CLONE_NEWNET = 0x40000000
MQTT, STOMP, WEB_STOMP = 1883, 61613, 15674


def is_open(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


class Plugins(CtlCase):
    def setUp(self):
        if not shutil.which("ip") or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            self.skipTest("needs root and iproute2")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        super().setUp()

    def plugins(self, *words, code=0):
        done = subprocess.run(
            ["rabbitmq-plugins", "--data-dir", self.broker.data_dir, "-q", *words],
            executable=leveret_broker.LEVERET, capture_output=True, text=True)
        self.assertEqual(code, done.returncode, done.stderr)
        return done.stdout

    def marks(self, plugin):
        return self.plugins("list", f"^{plugin}$")[:4]

    def test_a_port_follows_its_plugin_at_once(self):
        self.plugins("enable", "rabbitmq_mqtt", "rabbitmq_web_stomp")
        self.assertEqual([True] * 3, [is_open(port) for port in (MQTT, STOMP, WEB_STOMP)])
        self.assertEqual("[E*]", self.marks("rabbitmq_mqtt"))
        with socket.create_connection(("127.0.0.1", MQTT)) as client:
            client.sendall(b"\x10\x1b\0\x04MQTT\x04\xc2\0\0\0\x01a\0\x05guest\0\x05guest")
            self.assertEqual(b"\x20\x02\0\0", client.recv(4))
        self.plugins("disable", "rabbitmq_web_stomp")
        self.assertEqual([True, False, False], [is_open(port) for port in (MQTT, STOMP, WEB_STOMP)])

    def test_a_plugin_without_its_port_does_not_run(self):
        self.plugins("enable", "--offline", "rabbitmq_mqtt")
        self.assertEqual(("[E ]", False), (self.marks("rabbitmq_mqtt"), is_open(MQTT)))

    def test_a_port_in_use_changes_nothing(self):
        with socket.create_server(("127.0.0.1", WEB_STOMP)):
            self.plugins("enable", "rabbitmq_web_stomp", code=69)
        self.assertEqual(("[  ]", False), (self.marks("rabbitmq_web_stomp"), is_open(STOMP)))

    def test_a_stopped_app_opens_the_port_when_it_starts(self):
        self.ctl("stop_app")
        self.plugins("enable", "rabbitmq_stomp")
        self.assertFalse(is_open(STOMP))
        self.ctl("start_app")
        self.assertTrue(is_open(STOMP))


if __name__ == "__main__":
    unittest.main()
