"""The examples of the manual that need three nodes or an LDAP directory do what their pages say."""

import os
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import pika

import leveret_broker
from leveret_broker import ROOT, needs_own_broker
from manual_blocks import Reader, blocks

sys.path.append(str(ROOT / "tests/integration/logins"))
from login_services import GROUPS, PEOPLE, Slapd  # noqa: E402

DOCS = ROOT / "docs"
THREE_MEMBERS = r"\[node\d@\S+, node\d@\S+, node\d@\S+\]"
ADVANCED = f"""[{{rabbitmq_auth_backend_ldap, [
    {{vhost_access_query, {{in_group, "cn=admins,{GROUPS}"}}}}]}}]."""


def commands(page, needs):
    return [block.text for block in blocks("sh", of=DOCS / page) if block.needs == needs]


class ReaderCase(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="lvt-")))
        self.reader = Reader(self.directory)
        self.addCleanup(self.reader.stop_all)


@needs_own_broker
class ThreeNodes(ReaderCase):
    def test_a_failover_and_a_restore(self):
        start, publish, fail_over = commands("clustering.md", "nodes")
        lose, restore, grow = commands("backup-and-restore.md", "nodes")
        self.reader.follow(block for block in blocks("ini", of=DOCS / "clustering.md")
                           if block.file_name)
        self.reader.type(start)
        self.assertRegex(self.reader.type(publish), rf"orders\s+1\s+node1@\S+\s+{THREE_MEMBERS}")
        self.assertRegex(self.reader.type(fail_over), r"orders\s+1\s+node[23]@localhost")

        # The page says to repeat the first node's command, and the rehearsal goes on from there.
        self.reader.type(start.splitlines()[0])
        self.reader.type(lose)
        self.assertFalse((self.directory / "node1").exists())
        self.reader.type(restore)
        self.assertRegex(self.reader.type(grow), rf"orders\s+1\s+{THREE_MEMBERS}")


@needs_own_broker
@unittest.skipUnless(os.path.exists("/usr/sbin/slapd"), "Debian's slapd is not installed")
class MoveWithLdap(ReaderCase):
    PAGE = "moving-from-rabbitmq.md"

    def setUp(self):
        super().setUp()
        slapd = Slapd(self.directory)
        self.addCleanup(slapd.close)
        self.main = self.directory / "etc/leveret/leveret.conf"
        self.main.write_text(
            "auth_backends.1 = internal\nauth_backends.2 = ldap\nlogin_failure_delay = 0\n"
            f"auth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = {slapd.port}\n"
            f"auth_ldap.user_dn_pattern = uid=${{username}},{PEOPLE}\n")
        self.advanced = self.main.with_name("advanced.config")
        self.advanced.write_text(ADVANCED)
        self.enterContext(mock.patch.dict(os.environ, RABBITMQ_CONFIG_FILE=str(self.main)))

    def test_the_queries_come_along(self):
        check, log_in = commands(self.PAGE, "ldap")
        self.assertRegex(self.reader.type(check), r"queries.vhost_access = .*advanced.config:2")
        broker = self.reader.brokers[self.reader.serve(["--config", str(self.main)])]
        self.reader.type(log_in.replace("PASSWORD", "pw-alice"))

        def connect(user):
            pika.BlockingConnection(pika.URLParameters(
                f"amqp://{user}:pw-{user}@{broker.host_port}/%2F")).close()

        connect("alice")
        self.assertRaises(pika.exceptions.ProbableAccessDeniedError, connect, "bob")

    def test_each_mistake_in_the_queries_is_reported(self):
        def warnings(advanced):
            self.advanced.write_text(advanced)
            return self.reader.type("leveret config 2>&1 >/dev/null || true")

        printed = "".join(map(warnings, (
            "[].", ADVANCED.replace("admins", "${routing_key}"),
            "[{rabbit, [{tcp_listener, [5673]}]}].")))
        expected = ["LDAP decides permissions, but has no query", "is no variable here",
                    "unknown term"]
        if os.geteuid() == 0:
            os.chown(self.advanced, 12345, -1)
            printed += warnings(ADVANCED)
            expected.append("it has another owner")
        self.assertEqual([], [text for text in expected if text not in printed], printed)


if __name__ == "__main__":
    leveret_broker.main()
