"""The commands and programs of docs/install.md, for the tests that run them.
"""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def blocks(section: str, language: str = "", page: str = "install.md") -> list[str]:
    """The section's blocks of code in the language; commands have none."""
    whole = (ROOT / "docs" / page).read_text()
    text = whole.split(f"\n## {section}\n")[1].split("\n## ")[0]
    found = re.findall(r"^```(\w*)[^\n]*\n(.*?)^```$", text, re.M | re.S)
    return [code for kind, code in found if kind == language]
