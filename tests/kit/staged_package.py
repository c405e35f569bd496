"""Puts the tree's Python package, with the binary that LEVERET names, on the module path."""

import atexit
import os
import shutil
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "examples/shop"


def stage() -> None:
    """Child processes find the package too, and pytest loads its plugin."""
    directory = Path(tempfile.mkdtemp(prefix="leveret-kit-"))
    atexit.register(shutil.rmtree, directory)
    shutil.copytree(ROOT / "packaging/python/leveret", directory / "leveret")
    (directory / "leveret/bin").mkdir()
    binary = Path(os.environ.get("LEVERET", ROOT / "build/release/bin/leveret"))
    (directory / "leveret/bin/leveret").symlink_to(binary.resolve())
    sys.path.insert(0, str(directory))
    os.environ.update(PYTHONPATH=str(directory), PYTEST_PLUGINS="leveret.pytest_plugin")
