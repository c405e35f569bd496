"""Without its optional parts, Leveret needs none of their libraries.

The preset `smallest` is only configured here. `./dev soak smallest` builds and runs it.
"""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
LIBRARIES = "curl|c?ares|pugixml|ldap|lber"


def system_headers(sources):
    """Returns what the sources include in angle brackets, also through the project's headers."""
    pending, seen, found = list(sources), set(), set()
    while pending:
        file = pending.pop()
        if file in seen or not file.is_file():
            continue
        seen.add(file)
        text = file.read_text()
        found.update(re.findall(r"^#include <(.*)>", text, re.M))
        pending += [ROOT / name for name in re.findall(r'^#include "(.*)"', text, re.M)]
    return found


class Smallest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.build = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run(["cmake", "--preset", "smallest", "-B", cls.build], cwd=ROOT, check=True)

    def test_cmake_looks_for_none_of_them(self):
        cache = (self.build / "CMakeCache.txt").read_text()
        self.assertIn("ROCKSDB_LIBRARY", cache)
        self.assertEqual([], re.findall(rf"^(?:{LIBRARIES})_.*", cache, re.M | re.I))

    def test_nothing_links_them(self):
        rules = (self.build / "build.ninja").read_text()
        self.assertIn("librocksdb", rules)
        self.assertEqual([], re.findall(rf"(?:/lib| -l)(?:{LIBRARIES})\b", rules))

    def test_no_source_includes_them(self):
        commands = json.loads((self.build / "compile_commands.json").read_text())
        headers = system_headers(Path(command["file"]) for command in commands)
        self.assertIn("rocksdb/db.h", headers)
        self.assertEqual([], [name for name in headers if re.match(rf"({LIBRARIES})\b", name)])


if __name__ == "__main__":
    unittest.main()
