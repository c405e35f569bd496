"""`./dev run` serves AMQP and the web page, and prints how to reach both."""

import re
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

import leveret_broker
from dev_tree import dev_tree
from leveret_broker import needs_own_broker, spawn


@needs_own_broker
class DevRun(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.tree = Path(scratch.name)
        self.environment = dev_tree(self.tree)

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

    def test_prints_how_to_make_ctl_work(self):
        line, = re.findall(r"^ +(export .*)", self.start("management.tcp=none"), re.M)
        subprocess.run(["bash", "-ec", f"{line}; leveret ctl list_queues"], cwd="/", check=True)

    def test_the_web_page_can_be_turned_off(self):
        printed = self.start("management.tcp=none")
        self.assertIn("amqp-get", printed)
        self.assertNotIn("http://", printed)


if __name__ == "__main__":
    leveret_broker.main()
