"""README.md and docs/ say what is true: commands, examples and tables."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import pika
import yaml

import key_reference
import leveret_broker
import manual_blocks
import manual_reference
from leveret_broker import LEVERET, ROOT, needs_own_broker
from manual_blocks import Reader, blocks

DOCS = ROOT / "docs"
TESTS = ROOT / "tests"
WRITE = "`tests/integration/run docs/manual_reference.py --write` makes it anew"
# A page that has this link tells its reader to run the commands of that section first.
CERTIFICATES = "(tls-and-access.md#test-certificates)"
# This file checks all blocks in these languages. `text` is a diagram or output, and no example.
CHECKED_LANGUAGES = {"sh", "ini", "erlang", "json", "yaml", "cpp", "cmake", "text"}
# Page -> language -> the number of blocks that other tests run, and the files of those tests.
RUN_ELSEWHERE = {
    "README.md": {"python": (1, ["integration/docs/test_manual.py"])},
    "c-client.md": {"c": (1, ["packaging/test_c_library.py"])},
    "install.md": {
        "": (2, ["packaging/test_wheel.py", "packaging/test_npm.py"]),
        "c": (1, ["packaging/test_c_library.py"]),
        "js": (1, ["packaging/test_npm.py"]),
        "python": (4, ["packaging/test_wheel.py", "packaging/test_c_library.py"]),
        "xml": (1, ["packaging/test_jar.py"]),
    },
    "mqtt.md": {"python": (1, ["integration/mqtt/test_mqtt_sessions.py"])},
    "testing.md": {
        "c": (1, ["packaging/test_c_library.py"]),
        "java": (1, ["packaging/test_jar.py"]),
        "js": (1, ["packaging/test_npm.py"]),
        "python": (5, ["kit/test_python.py"]),
    },
    "tutorial.md": {"python": (3, ["integration/docs/test_manual_tutorial.py"])},
}


def in_backticks(*pages):
    text = "".join(page.read_text() for page in pages)
    return set(re.findall(r"`([^`\n]+)`", text))


def unchecked_blocks(page):
    """Returns the page's blocks that no test checks, and that do not say what they need."""
    found = blocks(of=page)
    commands = "".join(block.text for block in found if block.is_run)
    unchecked = [
        block for block in found
        if not (block.needs or block.language in CHECKED_LANGUAGES
                or block.file_name and block.file_name in commands
                # These are diagrams and formats.
                or block.language == "" and page.parent.name == "internals")]
    for language, (count, _) in RUN_ELSEWHERE.get(page.name, {}).items():
        if sum(block.language == language for block in unchecked) == count:
            unchecked = [block for block in unchecked if block.language != language]
    return unchecked


@needs_own_broker
class ManualTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="lvt-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)

    def test_every_block_is_checked_or_says_what_it_needs(self):
        for page in manual_blocks.pages():
            with self.subTest(page=page.name):
                found = blocks(of=page)
                fences = re.findall(r"^[ >]*(?:```|~~~)", page.read_text(), re.M)
                self.assertEqual(2 * len(found), len(fences), "a block is malformed")
                self.assertEqual([], [(block.language, block.text.split("\n")[0])
                                      for block in unchecked_blocks(page)],
                                 "run it and count it in RUN_ELSEWHERE, or say what it needs")
            for before, block in zip([None, *found], found):
                with self.subTest(page=page.name, text=block.text):
                    if block.is_output:
                        self.assertTrue(before and before.is_run, "no commands print this")
                    elif block.needs:
                        self.assertIsNone(manual_blocks.fault_of(block))
        for languages in RUN_ELSEWHERE.values():
            for _, files in languages.values():
                self.assertEqual([], [file for file in files if not (TESTS / file).exists()])

    def test_a_wrong_page_is_noticed(self):
        page = self.directory / "page"
        page.write_text("```sh\necho one\n```\n```text output\ntwo\n```\n"
                        "1. Run:\n   ```ruby\n   puts 1\n   ```\n```python\n# unused.py\n```\n")
        self.assertEqual(["ruby", "python"], [block.language for block in unchecked_blocks(page)])
        with self.assertRaisesRegex(AssertionError, "the page shows 'two'"):
            Reader(self.directory / "machine").follow(blocks(of=page))

    def test_commands(self):
        """Runs each page's commands in order, and compares the output that it shows."""
        for page in manual_blocks.pages():
            if any(block.is_run for block in blocks(of=page)):
                with self.subTest(page=page.name):
                    self.read(page)

    def read(self, page):
        reader = Reader(tempfile.mkdtemp(dir=self.directory))
        self.addCleanup(reader.stop_all)
        reader.serve()
        if CERTIFICATES in page.read_text():
            reader.type(blocks("sh", of=DOCS / "tls-and-access.md")[0].text)
        if page.name == "README.md":
            # This is what `./dev run` leaves in the source tree.
            (reader.directory / "build/release").mkdir(parents=True)
            (reader.directory / "build/release/bin").symlink_to(reader.directory / "bin")
            (reader.directory / "data").symlink_to(reader.place("/var/lib/leveret"))
        if "old.example" in page.read_text():
            old = reader.serve(["--data-dir", reader.place("/old"), "--set",
                                "listeners.tcp.default=127.0.0.1:5673"])
            # The page runs rabbitmqctl on the old broker's machine.
            rabbitmqctl = reader.directory / "bin/rabbitmqctl"
            rabbitmqctl.unlink()
            rabbitmqctl.write_text(f'#!/bin/sh\nexec leveret ctl --data-dir "{old}" "$@"\n')
            rabbitmqctl.chmod(0o755)
            for broker in reader.brokers.values():
                with pika.BlockingConnection(
                        pika.URLParameters(broker.url)) as connection:
                    connection.channel().queue_declare("tasks", durable=True)
                    connection.channel().basic_publish("", "tasks", b"x")
        printed = reader.follow(blocks(of=page))
        reader.stop_all()
        if page.name == "moving-from-rabbitmq.md":
            self.assertRegex(printed, r"tasks\s+1\s+0")
        if page.name == "README.md":
            self.assertRegex(printed, r"hello\s+1\nHello, world")
        if page.name == "scale.md":
            self.assertIn("{'type': 'running_jobs', 'body': {'ids': [1]}}",
                          printed)

    def test_configurations(self):
        """Every one loads without a warning. It may be a fragment, or name absent files."""
        for block in blocks("ini"):
            if block.page.parent.name == "discovery":
                continue  # test_discovery_docs.py
            with self.subTest(page=block.page.name, text=block.text):
                path = self.directory / "leveret.conf"
                path.write_text(block.text)
                done = subprocess.run(
                    [LEVERET, "config", "--config", str(path)],
                    capture_output=True, text=True, check=False)
                self.assertEqual([], [line for line in done.stderr.splitlines()
                                      if not line.startswith("leveret: the start would fail: ")])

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
        for block in blocks("cpp"):
            with self.subTest(page=block.page.name, text=block.text[:60]):
                path = self.directory / "shown.cc"
                path.write_text(block.text)
                done = subprocess.run(
                    ["g++", "-std=c++23", "-fsyntax-only", "-I", ROOT,
                     "-I", ROOT / "broker/include", path],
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
        """A key that the reference lacks, a stale key and another default are all noticed."""
        sections = key_reference.meanings()["section"]
        defaults = key_reference.printed_defaults()

        def lines(changed_defaults=(), **changed_rows):
            rows = {key: row for key, row in {**sections[0]["keys"], **changed_rows}.items() if row}
            return list(key_reference.key_lines([{**sections[0], "keys": rows}, *sections[1:]],
                                                {**defaults, **dict(changed_defaults)}))

        self.assertGreater(len(key_reference.accepted_keys()), 500)
        self.assertNotEqual(lines(), lines({"heartbeat": "61"}))
        for problem, rows in (("lacks .'heartbeat'", {"heartbeat": None}),
                              ("stale keys .'heartbeats'", {"heartbeats": "It is gone."}),
                              ("not `61`", {"heartbeat": {"default": "`61`", "meaning": ""}})):
            with self.assertRaisesRegex(key_reference.Mismatch, problem):
                lines(**rows)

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
        shown = in_backticks(DOCS / "configuration.md")
        self.assertEqual(set(), manual_reference.variables() - shown)


if __name__ == "__main__":
    leveret_broker.main()
