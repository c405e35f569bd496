"""What packages are made of: the tree's version, and a build of its binary."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def version() -> str:
    """Of CMakeLists.txt, where alone it is written."""
    found = re.search(r"project\(leveret VERSION ([\d.]+)",
                      (ROOT / "CMakeLists.txt").read_text())
    assert found, "CMakeLists.txt has no project(leveret VERSION ...)"
    return found[1]


def build_directory() -> Path:
    """Of a release build. LEVERET_BUILD names one; without it the binary is
    built here, which installs from Debian what is missing."""
    named = os.environ.get("LEVERET_BUILD")
    if named:
        return Path(named).resolve()
    subprocess.run([ROOT / "dev", "build", "leveret"], check=True,
                   stdout=sys.stderr)
    return ROOT / "build/release"


def install(build: Path, component: str, prefix: Path) -> None:
    """What `cmake --install` puts there, without symbols."""
    subprocess.run(
        ["cmake", "--install", build, "--component", component,
         "--prefix", prefix, "--strip"], check=True, stdout=sys.stderr)
