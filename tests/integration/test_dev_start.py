"""`./dev run` serves AMQP and the web page, and prints how to reach both."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

import leveret_broker
from leveret_broker import LEVERET, ROOT, needs_own_broker, spawn

# These replace the tools that would install packages and compile the broker.
TOOLS = {"dpkg-query": "echo installed 0.22.1-1", "cmake": "true"}


@needs_own_broker
class DevRun(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.tree = Path(scratch.name)
        programs = self.tree / "build/release/bin"
        programs.mkdir(parents=True)
        (programs / "leveret").symlink_to(Path(LEVERET).resolve())
        for name, command in TOOLS.items():
            (programs / name).write_text(f"#!/bin/sh\n{command}\n")
            (programs / name).chmod(0o755)
        shutil.copy(ROOT / "dev", self.tree)
        (self.tree / "tests").symlink_to(ROOT / "tests")
        self.environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"}

    def start(self, setting):
        """Returns the script's output up to the end of its instructions."""
        process = spawn(
            [self.tree / "dev", "run", "--isolated", "--set", setting,
             "--set", "listeners.tcp.default=127.0.0.1:0"],
            env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.terminate)
        printed = ""
        for line in process.stdout:
            printed += line
            if "amqp-get" in line:
                break
        return printed

    def test_prints_the_address_of_the_web_page(self):
        printed = self.start("management.tcp.port=0")
        address, = re.findall(r"The web page: (http://127\.0\.0\.1:\d+/) ", printed)
        with urllib.request.urlopen(address) as page:
            self.assertIn(b"<title>Leveret", page.read())

    def test_the_web_page_can_be_turned_off(self):
        printed = self.start("management.tcp=none")
        self.assertIn("amqp-get", printed)
        self.assertNotIn("http://", printed)


if __name__ == "__main__":
    leveret_broker.main()
