"""A copy of `./dev` that installs and builds nothing, and runs the binary under test."""

import os
import shutil
from pathlib import Path

from leveret_broker import LEVERET, ROOT

# These replace the tools that would install packages and compile the broker.
TOOLS = {"dpkg-query": "echo installed 0.22.1-1", "cmake": "true"}


def dev_tree(tree):
    """Fills the folder, and returns the environment in which to run its `dev`."""
    programs, tools = tree / "build/release/bin", tree / "tools"
    programs.mkdir(parents=True)
    tools.mkdir()
    (programs / "leveret").symlink_to(Path(LEVERET).resolve())
    for name, command in TOOLS.items():
        (tools / name).write_text(f"#!/bin/sh\n{command}\n")
        (tools / name).chmod(0o755)
    shutil.copy(ROOT / "dev", tree)
    for folder in ("packaging", "tests"):
        (tree / folder).symlink_to(ROOT / folder)
    return {**os.environ, "PATH": f"{tools}:{os.environ['PATH']}"}
