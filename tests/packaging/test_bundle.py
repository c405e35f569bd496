"""The wheel's broker discovers peers and checks logins with no library of the machine but glibc.

It needs only Python's standard library, so that it runs in a bare system.
"""

import base64
import contextlib
import http.client
import http.server
import os
import re
import socketserver
import subprocess
import tempfile
import threading
import unittest
import zipfile
from pathlib import Path

PACKAGES = Path(os.environ["PACKAGES"])
OF_THE_MACHINE = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s|nss_\w+))\.so")


class Service(http.server.BaseHTTPRequestHandler):
    """Accepts every login, and notes that it was asked as Consul."""

    def reply(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        is_consul = self.path.startswith("/v1/")
        if is_consul:
            self.server.asked_consul.set()
        text = b"allow administrator"
        self.send_response(503 if is_consul else 200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = do_PUT = reply

    def log_message(self, *_):
        pass


class Directory(socketserver.StreamRequestHandler):
    """Accepts every LDAP request whose length and message ID have one byte each."""

    # The tags of a bind, a search and an extended request, and those of their replies.
    REPLIES = {0x60: b"\x61", 0x63: b"\x65", 0x77: b"\x78"}

    def handle(self):
        while head := self.rfile.read(2):
            message = self.rfile.read(head[1])
            if reply := self.REPLIES.get(message[3]):
                success = bytes.fromhex("070a010004000400")
                self.wfile.write(b"\x30\x0c" + message[:3] + reply + success)


class BundleTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve()
        with zipfile.ZipFile(*PACKAGES.glob("leveret-*-manylinux*.whl")) as wheel:
            wheel.extractall(cls.directory)
        cls.binary = cls.directory / "leveret/bin/leveret"
        cls.binary.chmod(0o755)

    def setUp(self):
        self.service = self.listen(http.server.HTTPServer(("127.0.0.1", 0), Service))
        self.service.asked_consul = threading.Event()

    def listen(self, server):
        self.enterContext(server)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        return server

    def serve(self, settings):
        given = {"listeners.tcp.default": "127.0.0.1:0", "management.tcp.ip": "127.0.0.1",
                 "management.tcp.port": 0, **settings}
        data = self.enterContext(tempfile.TemporaryDirectory())
        self.broker = self.enterContext(subprocess.Popen(
            [self.binary, "serve", "--isolated", "--data-dir", data,
             *(f"--set={key}={value}" for key, value in given.items())],
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.broker.kill)

    def log_in(self):
        """Returns the HTTP API's status for a user whom the broker itself does not know."""
        for line in self.broker.stdout:
            if line.startswith("listening http://"):
                address = line.split("/")[2].strip()
            if line.startswith("Server startup complete"):
                break
        with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
            connection.request("GET", "/api/whoami", headers={
                "Authorization": "Basic " + base64.b64encode(b"ann:secret").decode()})
            return connection.getresponse().status

    def libraries(self):
        maps = Path(f"/proc/{self.broker.pid}/maps").read_text()
        return {Path(path) for path in re.findall(r" (/\S+\.so[.\d]*)$", maps, re.M)}

    def assert_only_the_bundle_is_loaded(self):
        self.assertIn(self.binary.with_name("leveret.libs") / "libcurl.so.4", self.libraries())
        self.assertEqual([], [one for one in self.libraries() if self.directory not in one.parents
                              and not OF_THE_MACHINE.match(one.name)])

    def test_discovery(self):
        self.serve({"cluster.listener": "127.0.0.1:0", "cluster.secret": "a secret of this test",
                    "node_name": "rabbit@localhost",
                    "cluster_formation.peer_discovery_backend": "consul",
                    "cluster_formation.consul.host": "127.0.0.1",
                    "cluster_formation.consul.port": self.service.server_port})
        self.assertTrue(self.service.asked_consul.wait(60))
        self.assert_only_the_bundle_is_loaded()

    def test_a_login_by_http(self):
        url = f"http://127.0.0.1:{self.service.server_port}"
        self.serve({"auth_backends.1": "http", **{
            f"auth_http.{name}_path": f"{url}/{name}"
            for name in ("user", "vhost", "resource", "topic")}})
        self.assertEqual(200, self.log_in())
        self.assert_only_the_bundle_is_loaded()

    def test_a_login_by_ldap(self):
        directory = self.listen(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Directory))
        self.serve({"auth_backends.1": "ldap", "auth_ldap.servers.1": "127.0.0.1",
                    "auth_ldap.port": directory.server_address[1],
                    "auth_ldap.queries.vhost_access": "{constant, true}",
                    "auth_ldap.queries.tags": "[{administrator, {constant, true}}]"})
        self.assertEqual(200, self.log_in())
        # libldap also opens those of the machine's SASL plugins that load. No login uses them.
        self.assertEqual({self.binary.with_name("leveret.libs")}, {
            one.parent for one in self.libraries() if one.name.startswith(("libldap", "liblber"))})


if __name__ == "__main__":
    unittest.main(verbosity=2)
