"""The manual and the changelog, as the Debian packages contain them."""

from __future__ import annotations

import re
import shutil
import textwrap
from pathlib import Path

from installed import ROOT

LINK = re.compile(r"\[([^]]*)\]\(([^()\s]+)\)")
CODE = re.compile(r"^```.*?^```", re.M | re.S)


def manual_files() -> set[Path]:
    """Returns README.md and every file of the tree that its links lead to."""
    found: set[Path] = set()
    pending = [ROOT / "README.md"]
    while pending:
        file = pending.pop()
        if file in found or not file.is_file():
            continue
        found.add(file)
        if file.suffix == ".md":
            for _, link in LINK.findall(CODE.sub("", file.read_text())):
                pending.append((file.parent / link.partition("#")[0]).resolve())
    return found


def copy_manual(directory: Path) -> None:
    """Keeps the layout of the tree, so that the links work without a network."""
    for file in manual_files():
        copy = directory / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)


def debian_changes(version: str) -> str:
    """Returns the version's section of CHANGELOG.md as the body of a Debian changelog entry."""
    section = re.search(rf"^## {re.escape(version)}\b[^\n]*\n(.*?)(?=^## |\Z)",
                        (ROOT / "CHANGELOG.md").read_text(), re.M | re.S)
    if not section:
        raise SystemExit(f"CHANGELOG.md has no section for version {version}")
    lines = [*LINK.sub(r"\1", section[1]).replace("**", "").splitlines(),
             "### Earlier versions", "See CHANGELOG.md in /usr/share/doc/leveret."]
    return "\n".join(debian_item(line) for line in lines if line)


def debian_item(line: str) -> str:
    if line.startswith("#"):
        return f"\n  [ {line.lstrip('# ')} ]"
    return textwrap.fill(line.lstrip("- "), 79, initial_indent="  * ", subsequent_indent="    ",
                         break_long_words=False, break_on_hyphens=False)
