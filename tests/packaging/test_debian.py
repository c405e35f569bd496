"""The Debian packages, in a system that has only what they depend on."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

from debian_root import DebianRoot

sys.path.append(str(Path(__file__).resolve().parents[2] / "packaging"))
import debian_package  # noqa: E402

PACKAGES = Path(os.environ["PACKAGES"])
# As the unit's User= and ExecStart= do. The package has created the data directory.
SERVE = """
start() {
    setpriv --reuid=leveret --regid=leveret --clear-groups \\
        leveret serve >/tmp/out 2>/tmp/log &
}
"""
# With librabbitmq's tools.
PASS_A_MESSAGE = """
url=amqp://guest:guest@127.0.0.1:5672
amqp-declare-queue --url=$url --queue=hello --durable
amqp-publish --url=$url --routing-key=hello --body='Hello, world' --persistent
"""
GET = "amqp-get --url=amqp://guest:guest@127.0.0.1:5672 --queue=hello\n"


class MaintainerTest(unittest.TestCase):
    def test_is_whom_debians_variables_name(self) -> None:
        for variables, right in (
                ({"DEBFULLNAME": "Ann Example",
                  "DEBEMAIL": "ann@site.example"},
                 "Ann Example <ann@site.example>"),
                ({"DEBEMAIL": "Ann Example <ann@site.example>"},
                 "Ann Example <ann@site.example>"),
                ({}, "Local build <nobody@leveret.example>")):
            with self.subTest(variables), \
                    mock.patch.dict(os.environ, variables, clear=True):
                self.assertEqual(right, debian_package.maintainer())


class ContentsTest(unittest.TestCase):
    def test_the_broker_comes_with_its_manual_and_alerts(self) -> None:
        package, = PACKAGES.glob("leveret_*.deb")
        listed = subprocess.run(["dpkg-deb", "--contents", package], check=True,
                                text=True, stdout=subprocess.PIPE).stdout
        for document in ("docs/tutorial.md", "CHANGELOG.md"):
            self.assertIn(f" ./usr/share/doc/leveret/{document}\n", listed)
        self.assertIn(" ./usr/share/leveret/alerts.yml\n", listed)


@unittest.skipIf(os.geteuid() != 0, "a root of its own needs root")
class DebianPackageTest(unittest.TestCase):
    root: DebianRoot

    @classmethod
    def setUpClass(cls) -> None:
        package, = PACKAGES.glob("leveret_*.deb")
        depends = subprocess.run(
            ["dpkg-deb", "-f", package, "Depends"], check=True, text=True,
            stdout=subprocess.PIPE).stdout
        cls.root = DebianRoot(
            ["amqp-tools", "systemd",
             *(one.split()[0] for one in depends.split(","))])
        cls.addClassCleanup(cls.root.remove)
        shutil.copy(package, cls.root.path / "leveret.deb")

    def test_a_message_outlives_the_broker_and_purge_leaves_nothing(
            self) -> None:
        said = self.root.run(
            "dpkg --force-unsafe-io -i /leveret.deb\n" + SERVE + "start\n"
            "leveret ctl -q await_startup\n" + PASS_A_MESSAGE +
            "leveret ctl -q stop; wait; start\n"
            "leveret ctl -q await_startup\n" + GET +
            "echo; stat -c %U /proc/$!; leveret ctl -q stop\n"
            "dpkg --purge leveret")
        self.assertIn("Hello, world\nleveret\n", said)
        left = [path for path in self.root.path.rglob("*leveret*")
                if path.name != "leveret.deb"]
        self.assertEqual([], left)

    def test_a_taken_port_is_named_with_its_owner(self) -> None:
        said = self.root.run(
            "dpkg --force-unsafe-io -i /leveret.deb\n" + SERVE +
            "leveret serve --data-dir /tmp/other >/tmp/other.log &\n"
            "leveret ctl --data-dir /tmp/other -q await_startup\n"
            "start; wait $! || echo exit $?\ncat /tmp/log\n"
            "leveret ctl --data-dir /tmp/other -q stop\n"
            "dpkg --purge leveret")
        self.assertIn("exit 78", said)
        self.assertRegex(said, r"cannot listen on .*:5672: Address already in "
                               r"use by a process of user root \(0\)")

    def test_the_unit_is_right(self) -> None:
        self.root.run("dpkg --force-unsafe-io -i /leveret.deb")
        done = subprocess.run(
            ["systemd-analyze", "verify", "--man=no", "--root", self.root.path,
             "leveret.service"],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            check=False)
        about = [line for line in done.stdout.splitlines()
                 if "leveret" in line]
        self.assertEqual([], about)
        self.root.run("dpkg --purge leveret")


if __name__ == "__main__":
    unittest.main(verbosity=2)
