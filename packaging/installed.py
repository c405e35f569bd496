"""What packages are made of: the tree's version, and a build of its binary."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CXX_RUNTIME = "libstdc++.so.6"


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


def shared_libraries(binary: Path) -> dict[str, Path]:
    """Returns the file of each library that the loader takes for it."""
    listed = subprocess.run(["ldd", binary], check=True, text=True,
                            stdout=subprocess.PIPE).stdout
    return {name: Path(path) for name, path in
            re.findall(r"^\s*(\S+) => (\S+)", listed, re.M)}


def owning_package(file: Path) -> str | None:
    """Returns the Debian package that has installed the file."""
    path = str(file.resolve())
    # What is in /usr/lib may be known as in /lib.
    for name in (path, path.removeprefix("/usr")):
        done = subprocess.run(["dpkg", "-S", name], text=True, check=False,
                              capture_output=True)
        if done.returncode == 0:
            return done.stdout.split(":")[0]
    return None
