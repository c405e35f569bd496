"""Documents: links hold, pages are found, and what code cites is there."""

import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
LINK = re.compile(r"\]\(([^()\s]+)\)")
# What a document names in backticks as a path of this tree.
PATH = re.compile(
    r"`((?:protocol|storage|cluster|broker|tests|bench|docker|docs)"
    r"/[\w./*-]+\.\w+)`")
CITED = re.compile(r"\b((?:[\w-]+/)*[\w-]+\.md)\b")
MADE_BY_READERS = {"broker/management/controllers/queue_count_controller.cc"}


def tracked(*patterns):
    try:
        listed = subprocess.run(
            ["git", "-C", str(ROOT), "ls-files", "-c", "-o",
             "--exclude-standard", *patterns],
            check=True, capture_output=True, text=True).stdout.split("\n")
        names = [name for name in listed if name]
    except (OSError, subprocess.CalledProcessError):
        names = [str(file.relative_to(ROOT)) for one in patterns
                 for file in ROOT.rglob(one) if "build" not in file.parts]
    return [ROOT / name for name in names if (ROOT / name).is_file()]


def without_code(text):
    return re.sub(r"^```.*?^```", "", text, flags=re.M | re.S)


def anchors(page):
    """As GitHub makes them of headings."""
    found = set()
    for heading in re.findall(r"^#+ (.*)$", without_code(page.read_text()),
                              re.M):
        words = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", heading).lower()
        found.add(re.sub(r"[^\w\- ]", "", words).replace(" ", "-"))
    return found


class Documents(unittest.TestCase):
    def setUp(self):
        self.pages = tracked("*.md")

    def test_links_lead_to_something(self):
        for page in self.pages:
            for link in LINK.findall(without_code(page.read_text())):
                if re.match(r"\w+:", link):
                    continue
                with self.subTest(page=page.relative_to(ROOT), link=link):
                    name, _, anchor = link.partition("#")
                    target = (page.parent / name).resolve() if name else page
                    self.assertTrue(target.exists())
                    if anchor:
                        self.assertIn(anchor, anchors(target))

    def test_readme_leads_to_every_page(self):
        found, ahead = set(), [ROOT / "README.md"]
        while ahead:
            page = ahead.pop()
            if page in found or page.suffix != ".md":
                continue
            found.add(page)
            for link in LINK.findall(without_code(page.read_text())):
                target = (page.parent / link.partition("#")[0]).resolve()
                if target.is_file() and DOCS in target.parents:
                    ahead.append(target)
        pages = {page for page in self.pages if DOCS in page.parents}
        self.assertEqual(set(), pages - found)

    def test_paths_in_documents_are_there(self):
        for page in self.pages:
            for path in PATH.findall(page.read_text()):
                with self.subTest(page=page.relative_to(ROOT), path=path):
                    self.assertTrue(
                        path in MADE_BY_READERS or "..." in path or
                        any(ROOT.glob(path)))

    def test_each_guarantee_names_a_test(self):
        sources = "".join(file.read_text() for file in tracked("*_test.cc", "*.py"))
        for row in re.findall(r"^\| (?!guarantee).* \| (.*) \|$",
                              (DOCS / "guarantees.md").read_text(), re.M):
            names = re.findall(r"`([\w.]+)`", row)
            self.assertTrue(names, row)
            for name in names:
                declared = f"({name.replace('.', ', ')})" if "." in name else f"def {name}("
                self.assertTrue(declared in sources, name)

    def test_pages_that_code_cites_are_there(self):
        names = {page.name for page in self.pages}
        for file in tracked("*.h", "*.cc", "*.c", "*.py", "dev",
                            "docker/*"):
            if file == Path(__file__) or file.suffix == ".md":
                continue
            for cited in CITED.findall(file.read_text(errors="replace")):
                with self.subTest(file=file.relative_to(ROOT), cited=cited):
                    self.assertTrue((ROOT / cited).exists() or
                                    (file.parent / cited).exists() or
                                    "/" not in cited and cited in names)


if __name__ == "__main__":
    unittest.main()
