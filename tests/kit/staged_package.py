"""Puts the tree's Python package, with the binary that LEVERET names, on the module path."""

import atexit
import os
import shutil
import sys
import tempfile
from pathlib import Path

from running_kit import BINARY

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/shop"


def stage(with_binary: bool = True) -> None:
    """Child processes find the package too, and pytest loads its plugin."""
    directory = Path(tempfile.mkdtemp(prefix="leveret-kit-"))
    atexit.register(shutil.rmtree, directory)
    shutil.copytree(ROOT / "packaging/python/leveret", directory / "leveret")
    if with_binary:
        (directory / "leveret/bin").mkdir()
        (directory / "leveret/bin/leveret").symlink_to(BINARY)
    sys.path.insert(0, str(directory))
    os.environ.update(PYTHONPATH=str(directory), PYTEST_PLUGINS="leveret.pytest_plugin")
