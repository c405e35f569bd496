"""The documents that the Debian packages get. These cases need no build."""

from __future__ import annotations

import gzip
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "packaging"))
import debian_package  # noqa: E402
from installed import version  # noqa: E402


class DocumentsTest(unittest.TestCase):
    def documents(self, package: str) -> Path:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        debian_package.write_documents(root, package)
        return root / "usr/share/doc" / package

    def test_the_broker_has_every_page_and_what_they_link_to(self) -> None:
        documents = self.documents("leveret")
        for page in (ROOT / "README.md", ROOT / "CHANGELOG.md", *ROOT.glob("docs/**/*.md")):
            copy = documents / page.relative_to(ROOT)
            self.assertEqual(page.read_text(), copy.read_text())
            for link in re.findall(r"\]\(([\w./-]+)[#)]", copy.read_text()):
                self.assertTrue((copy.parent / link).exists(), f"{page}: {link}")

    def test_a_library_has_the_changes_in_debians_format(self) -> None:
        documents = self.documents("libleveret0")
        self.assertEqual({"changelog.gz", "copyright"}, {one.name for one in documents.iterdir()})
        done = subprocess.run(
            ["dpkg-parsechangelog", "-l", "-"], capture_output=True, check=True,
            input=gzip.decompress((documents / "changelog.gz").read_bytes()))
        self.assertEqual(b"", done.stderr)
        self.assertIn(f"Version: {version()}\n", done.stdout.decode())
        first = re.search(r"^- \W*(\w+ \w+)", (ROOT / "CHANGELOG.md").read_text(), re.M)[1]
        self.assertIn(first, done.stdout.decode())


if __name__ == "__main__":
    unittest.main(verbosity=2)
