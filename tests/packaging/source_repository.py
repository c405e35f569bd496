"""The tree as a repository that others install from, without the minutes that
its compiler takes.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

from install_page import ROOT


def make_repository(target: Path) -> Path:
    """One commit of all files but builds and data."""
    shutil.copytree(ROOT, target, ignore=lambda directory, _: {
        ".git", "__pycache__", "node_modules",
        *(["build", "data"] if Path(directory) == ROOT else [])})
    for command in (["init", "-q"], ["add", "."],
                    ["-c", "user.name=test", "-c", "user.email=test@localhost",
                     "commit", "-q", "-m", "All"]):
        subprocess.run(["git", "-C", target, *command], check=True)
    return target


# Configures as ever; what would be compiled is the binary at hand.
CMAKE = """\
#!/bin/sh -e
case $1 in
--build)
    [ "$*" = "--build build/release --parallel $(nproc) --target leveret" ]
    mkdir -p build/release/bin
    exec cp "%s" build/release/bin/leveret
    ;;
*) exec "%s" "$@" ;;
esac
"""


def leave_out_compiler(directory: Path) -> str:
    """A PATH with a cmake, made in the directory, that compiles nothing."""
    cmake = directory / "cmake"
    directory.mkdir()
    built = Path(os.environ["LEVERET_BUILD"], "bin/leveret")
    cmake.write_text(CMAKE % (built, shutil.which("cmake")))
    cmake.chmod(0o755)
    return f"{directory}:{os.environ['PATH']}"
