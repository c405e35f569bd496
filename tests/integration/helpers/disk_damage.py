"""Damages a file in one of two forms: a flipped bit, or a block whose reads fail with EIO.

The second form applies within `bad_blocks()`, and to a whole run with LEVERET_DAMAGE=eio. It needs
tests/storage/bad_blocks.c in the programs that read the file, so they must start after that.
"""

import atexit
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path
from unittest import mock

BLOCK_BYTES = 4096
SOURCE = Path(__file__).resolve().parents[2] / "storage" / "bad_blocks.c"


def has_bad_blocks():
    return "bad_blocks.so" in os.environ.get("LD_PRELOAD", "")


@contextlib.contextmanager
def bad_blocks():
    with tempfile.TemporaryDirectory(prefix="leveret-blocks-") as directory:
        library = f"{directory}/bad_blocks.so"
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, SOURCE], check=True)
        with mock.patch.dict(os.environ, LD_PRELOAD=library):
            yield


def damage(path, offset, bit=0):
    with open(path, "r+b", buffering=0) as file:
        if has_bad_blocks():
            os.pwrite(file.fileno(), b"BADBLOCK", offset - offset % BLOCK_BYTES)
        else:
            byte = os.pread(file.fileno(), 1, offset)[0]
            os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), offset)


if os.environ.get("LEVERET_DAMAGE") == "eio":
    _whole_run = contextlib.ExitStack()
    _whole_run.enter_context(bad_blocks())
    atexit.register(_whole_run.close)
