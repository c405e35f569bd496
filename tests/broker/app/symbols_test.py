"""The libraries have no symbol that a host's own Boost, fmt or spdlog would replace."""

import os
import re
import subprocess
import unittest
from pathlib import Path


class Symbols(unittest.TestCase):
    def test_asio_and_beast_are_in_namespaces_of_their_own(self):
        libraries = [path for folder in ("broker", "cluster")
                     for path in Path(os.environ["LEVERET_BUILD"], folder).rglob("*.a")]
        symbols = subprocess.run(["nm", "--extern-only", "--demangle", *libraries],
                                 check=True, capture_output=True, text=True).stdout
        self.assertIn("boost::leveret_asio::", symbols)
        self.assertEqual([], re.findall(r"boost::(?:asio|beast)::.*", symbols)[:5])

    def dynamic_symbols(self, *options):
        library = Path(os.environ["LEVERET_BUILD"], "broker/app/libleveret.so")
        if not library.exists():
            self.skipTest("this build has no shared library")
        return subprocess.run(
            ["nm", "--dynamic", "--format=just-symbols", *options, library],
            check=True, capture_output=True, text=True).stdout.split()

    def test_the_shared_library_shows_only_its_interfaces(self):
        defined = self.dynamic_symbols("--defined-only")
        own = re.compile(r"leveret_[a-z_]+@|LEVERET_|_ZNK?7leveret")
        self.assertEqual([], [name for name in defined if not own.match(name)][:5])

    def test_the_shared_library_has_every_c_function(self):
        headers = Path(__file__).resolve().parents[3] / "broker/include/leveret"
        text = "".join(path.read_text() for path in headers.glob("leveret*.h"))
        declared = set(re.findall(r"\b(leveret_\w+)\(", text))
        defined = {name.partition("@")[0] for name in self.dynamic_symbols("--defined-only")}
        self.assertEqual(declared, {name for name in defined if name.startswith("leveret_")})

    def test_the_shared_library_has_every_cxx_function(self):
        defined = {name.partition("@")[0] for name in self.dynamic_symbols("--defined-only")}
        archives = Path(os.environ["LEVERET_BUILD"]).glob("broker/ap[ip]/libleveret*.a")
        symbols = subprocess.run(["nm", "--defined-only", *archives],
                                 check=True, capture_output=True, text=True).stdout
        public = set(re.findall(r" T (_ZNK?7leveret\w+)$", symbols, re.M))
        self.assertTrue(public)
        self.assertEqual(set(), public - defined)

    def test_the_shared_library_takes_nothing_of_boost_or_spdlog_from_its_host(self):
        needed = self.dynamic_symbols("--undefined-only")
        self.assertEqual([], [name for name in needed if re.search("5boost|6spdlog", name)][:5])


if __name__ == "__main__":
    unittest.main()
