"""The static libraries define no symbol that a host's own Boost.Asio or Beast would replace."""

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
        self.assertEqual([], re.findall(r".*boost::(?:asio|beast)::.*", symbols)[:5])


if __name__ == "__main__":
    unittest.main()
