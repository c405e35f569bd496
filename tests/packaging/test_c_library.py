"""The shared library, called as docs/install.md shows it, and from C."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from install_page import ROOT, blocks

PACKAGES = Path(os.environ["PACKAGES"])
IN_C = """
#include <leveret/leveret.h>
#include <stdio.h>
#include <string.h>

int main(void) {
    char error[32];
    if (leveret_start("heartbaet = 1", error, sizeof error)) return 1;
    if (strlen(error) != sizeof error - 1) return 2; /* cut, and ended */
    leveret_broker* one = leveret_start("heartbeat = 30\\n", NULL, 0);
    leveret_broker* other = leveret_start(NULL, NULL, 0);
    if (!one || !other || !strcmp(leveret_url(one), leveret_url(other)))
        return 3;
    if (leveret_call(one, "POST", "/test/reset", NULL, NULL) != 404) return 4;
    if (leveret_test_start("nodes = many", NULL, 0)) return 5;
    leveret_stop(one);
    leveret_stop(other);
    leveret_stop(NULL);
    return puts(error) < 0;
}
"""
# This program prints the status and the reply of each call that replaces STEPS.
PLAYER = """
#include <leveret/leveret.h>
#include <stdio.h>

static leveret_broker* broker;

static void restart(const char* settings) {
    leveret_stop(broker);
    broker = leveret_test_start(settings, NULL, 0);
}

static void call(const char* method, const char* path, const char* body) {
    char* answer;
    const int status = leveret_call(broker, method, path, body, &answer);
    printf("%d %s\\n", status, answer);
    fflush(stdout);
    leveret_free(answer);
}

int main(void) {
    STEPS
    leveret_stop(broker);
    return 0;
}
"""


def matches(value: object, pattern: object) -> bool:
    if isinstance(value, dict) and isinstance(pattern, dict):
        return all(key in value and matches(value[key], pattern[key]) for key in pattern)
    if isinstance(value, list) and isinstance(pattern, list):
        return len(value) == len(pattern) and all(map(matches, value, pattern))
    return value == pattern


class CLibraryTest(unittest.TestCase):
    directory: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp(prefix="leveret-c-"))
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        for name in ("libleveret0_*.deb", "libleveret-dev_*.deb"):
            package, = PACKAGES.glob(name)
            subprocess.run(["dpkg-deb", "-x", package, cls.directory],
                           check=True)

    def run_command(self, *command: str | Path) -> str:
        done = subprocess.run(
            command, cwd=self.directory, text=True, check=False,
            env={**os.environ,
                 "LD_LIBRARY_PATH": str(self.directory / "usr/lib"),
                 "PKG_CONFIG_PATH": str(self.directory / "usr/lib/pkgconfig")},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0, f"exit {done.returncode}\n{done.stdout}"
        return done.stdout

    def test_from_python(self) -> None:
        """No package of ours for Python is needed."""
        program, = blocks("C, Go, Rust and others", "python")
        said = self.run_command(sys.executable, "-W", "ignore", "-c", program)
        self.assertEqual("Hello, world\n", said)

    def test_in_a_host_that_has_loaded_debians_cxx_runtime(self) -> None:
        files = self.run_command("dpkg", "-L", "libstdc++6").split()
        runtime, = (file for file in files if re.search(r"/libstdc\+\+\.so\.6\.[\d.]+$", file))
        program, = blocks("C, Go, Rust and others", "python")
        said = self.run_command(
            "env", f"LD_PRELOAD={runtime}", sys.executable, "-W", "ignore", "-c", program)
        self.assertEqual("Hello, world\n", said)

    def run_c(self, program: str) -> str:
        (self.directory / "a.c").write_text(program)
        self.run_command(
            "gcc", "-std=c11", "-Wall", "-Wextra", "-Wpedantic", "-Werror",
            "a.c", "-o", "a",
            *self.run_command("pkg-config", "--cflags", "--libs", "leveret").split(),
            # What the library needs is found where its package says.
            "-Wl,--allow-shlib-undefined")
        return self.run_command("./a")

    def test_the_example_in_c(self) -> None:
        program, = blocks("C, Go, Rust and others", "c")
        self.assertRegex(self.run_c(program),
                         r"^amqp://guest:guest@127\.0\.0\.1:\d+/%2F\n$")

    def test_the_example_of_the_client(self) -> None:
        program, = blocks("A first program", "c", page="c-client.md")
        self.assertEqual("job 17\n", self.run_c(program))

    def test_the_example_of_the_test_kit(self) -> None:
        page = (ROOT / "docs/testing.md").read_text()
        program, = re.findall(r"^```c\n(.*?)^```$", page, re.M | re.S)
        self.run_c(program)

    def test_the_shared_scenarios(self) -> None:
        steps, lines = [], []
        for scenario in json.loads((ROOT / "tests/kit/scenarios.json").read_bytes()):
            lines.append(f'restart("strict = {json.dumps("strict" in scenario)}");')
            for step in scenario["steps"]:
                words = *step["call"].split(), json.dumps(step.get("body", {}))
                lines.append(f"call({', '.join(map(json.dumps, words))});")
                steps.append(step)
        output = self.run_c(PLAYER.replace("STEPS", "\n".join(lines))).split("\n")[:-1]
        replies = [line for line in output if not line.startswith("leveret: warning: ")]
        for step, reply in zip(steps, replies, strict=True):
            status, _, text = reply.partition(" ")
            self.assertEqual("error" in step, int(status) >= 400, (step, reply))
            self.assertIn(step.get("error", ""), text)
            if "reply" in step:
                self.assertTrue(matches(json.loads(text), step["reply"]), (step, reply))

    def test_from_c(self) -> None:
        self.assertIn("unknown key 'heartbaet'", self.run_c(IN_C))


if __name__ == "__main__":
    unittest.main(verbosity=2)
