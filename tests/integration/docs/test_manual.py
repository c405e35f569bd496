"""README.md and docs/ say what is true: commands, examples and tables."""

import json
import os
import re
import subprocess
import sys
import tempfile
import types
import unittest
from pathlib import Path
from unittest import mock

import pika
import yaml

import leveret_broker
import manual_blocks
import manual_reference
from leveret_broker import LEVERET, ROOT, needs_own_broker
from manual_blocks import Reader, blocks

DOCS = ROOT / "docs"
WRITE = "tests/integration/docs/manual_reference.py --write makes it anew"


def in_backticks(*pages):
    text = "".join(page.read_text() for page in pages)
    return set(re.findall(r"`([^`\n]+)`", text))


def shown_python(page):
    """Runs the page's Python blocks, and returns them as a module."""
    module = types.ModuleType("shown")
    for block in blocks("python", of=page):
        exec(block.text, vars(module))
    return module


@needs_own_broker
class ManualTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def test_commands(self):
        """Each page's, in order, beside a broker that begins with it."""
        for page in manual_blocks.pages():
            found = blocks("sh", of=page)
            for block in found:
                if block.needs:
                    with self.subTest(page=page.name, text=block.text):
                        self.assertIsNone(manual_blocks.fault_of(block))
            if any(not block.needs for block in found):
                with self.subTest(page=page.name):
                    self.read(page, found)

    def read(self, page, found):
        reader = Reader(self.directory / page.stem)
        self.addCleanup(reader.stop_all)
        reader.serve()
        if "old.example" in page.read_text():
            reader.serve(["--data-dir", reader.place("/old"), "--set",
                          "listeners.tcp.default=127.0.0.1:5673"])
            for broker in reader.brokers.values():
                with pika.BlockingConnection(
                        pika.URLParameters(broker.url)) as connection:
                    connection.channel().queue_declare("tasks", durable=True)
                    connection.channel().basic_publish("", "tasks", b"x")
        printed = "".join(
            reader.type(block.text) for block in found if not block.needs)
        reader.stop_all()
        if page.name == "moving-from-rabbitmq.md":
            self.assertRegex(printed, r"tasks\s+1\s+0")
        if page.name == "scale.md":
            self.assertIn("{'type': 'running_jobs', 'body': {'ids': [1]}}",
                          printed)

    def test_configurations(self):
        """Every one is accepted, without a word."""
        for block in blocks("ini"):
            if block.page.parent.name == "discovery":
                continue  # test_discovery_docs.py
            with self.subTest(page=block.page.name, text=block.text):
                path = self.directory / "leveret.conf"
                path.write_text(block.text)
                done = subprocess.run(
                    [LEVERET, "config", "--config", str(path)],
                    capture_output=True, text=True, check=False)
                self.assertEqual((0, ""), (done.returncode, done.stderr))

    def test_terms(self):
        for block in blocks("erlang"):
            path = self.directory / "rabbitmq.config"
            path.write_text(block.text)
            done = subprocess.run(
                [LEVERET, "config", "--config", str(path)],
                capture_output=True, text=True, check=False)
            self.assertEqual((0, ""), (done.returncode, done.stderr))
            self.assertIn("heartbeat = 30", done.stdout)

    def test_data(self):
        for block in blocks("json"):
            with self.subTest(page=block.page.name):
                json.loads(block.text)
        for block in blocks("yaml"):
            with self.subTest(page=block.page.name):
                yaml.safe_load(block.text)

    def test_stream_is_replayed(self):
        broker = leveret_broker.Broker(self.directory / "data").start()
        self.addCleanup(broker.kill)
        with mock.patch("builtins.print", side_effect=StopIteration) as shown, \
                self.assertRaises(StopIteration):
            shown_python(DOCS / "streams.md").replay(broker.url)
        shown.assert_called_once_with(0, b"order 17 is paid")

    def test_the_readmes_test_passes(self):
        """The Python package comes from the tree, with the binary under test."""
        shown, = blocks("python", of=ROOT / "README.md")
        (self.directory / "test_readme.py").write_text(shown.text)
        done = subprocess.run(
            [sys.executable, "-B", "-c",
             "import staged_package, pytest; staged_package.stage(); pytest.main(['-q'])"],
            env={**os.environ, "LEVERET": os.path.abspath(LEVERET),
                 "PYTHONPATH": str(ROOT / "tests/kit")},
            cwd=self.directory, capture_output=True, text=True, check=False, timeout=120)
        self.assertRegex(done.stdout + done.stderr, r"\n1 passed")

    def test_code(self):
        """The compiler understands it. Embedding itself is tested by
        tests/broker/app/embedding."""
        generated = Path(LEVERET).resolve().parents[1] / "protocol/generated"
        if not generated.exists():
            self.skipTest("not run out of a build tree")
        for block in blocks("cpp"):
            with self.subTest(page=block.page.name, text=block.text[:60]):
                path = self.directory / "shown.cc"
                path.write_text(block.text)
                done = subprocess.run(
                    ["g++", "-std=c++20", "-fsyntax-only", "-I", ROOT,
                     "-I", ROOT / "broker/include", "-I", generated, path],
                    capture_output=True, text=True, check=False)
                self.assertEqual("", done.stderr)

    def test_cmake(self):
        """The projects that embed the broker in other tests say the same."""
        tested = "".join((ROOT / "tests/broker/app" / name /
                          "CMakeLists.txt").read_text()
                         for name in ("embedding", "fetch_content"))
        for block in blocks("cmake"):
            for line in block.text.splitlines():
                pattern = re.escape(line.rstrip(")")).replace(
                    "shop_test", r"\w+").replace("/path/to/leveret", r"\S+")
                with self.subTest(page=block.page.name, line=line):
                    self.assertRegex(tested, pattern)

    def test_generated_tables(self):
        for page in manual_reference.pages():
            text = page.read_text()
            with self.subTest(page=page.name):
                self.assertEqual(manual_reference.made_anew(text), text, WRITE)

    def test_every_verb_is_there(self):
        verbs = {verb["name"] for verb in leveret_broker.tables()["verbs"]}
        self.assertGreater(len(verbs), 100)
        shown = {words.split()[0] for words in
                 in_backticks(DOCS / "command-line.md")}
        self.assertEqual(set(), verbs - shown)

    def test_every_option_is_there(self):
        shown = " ".join(in_backticks(DOCS / "command-line.md"))
        for command in ("serve", "config"):
            said = subprocess.run([LEVERET, command, "--help"], check=True,
                                  capture_output=True, text=True).stdout
            for option in re.findall(r"^  (--[\w-]+)", said, re.M):
                with self.subTest(command=command, option=option):
                    self.assertIn(option, shown)

    def test_every_key_is_there(self):
        keys = manual_reference.keys()
        self.assertGreater(len(keys), 120)
        shown = {re.sub(r"\.(NAME|TAG|USER)$", ".N", words)
                 for words in in_backticks(*DOCS.glob("*.md"))}
        self.assertEqual(set(), keys - shown)

    def test_every_queue_argument_is_there(self):
        tables = leveret_broker.tables()
        names = {row["name"] for row in tables["queue_arguments"]}
        names |= {row["name"] for row in tables["policy_keys"] if "x-" + row["name"] not in names}
        self.assertGreater(len(names), 20)
        shown = in_backticks(DOCS / "queues-and-policies.md", DOCS / "streams.md",
                             DOCS / "deduplication.md")
        self.assertEqual(set(), {name for name in names - shown
                                 if not name.startswith("ha-")})

    def test_every_variable_is_there(self):
        for page, variables in manual_reference.variables().items():
            with self.subTest(page=page.name):
                self.assertEqual(set(), variables - in_backticks(page))

    def test_every_key_of_discovery_is_there(self):
        for page, keys in manual_reference.discovery_keys().items():
            with self.subTest(page=page.name):
                shown = {re.sub(r"^(ssl_options|aws)\.|\.(N|NAME)$", "", words)
                         for words in in_backticks(page)}
                self.assertEqual(set(), keys - shown)


if __name__ == "__main__":
    leveret_broker.main()
