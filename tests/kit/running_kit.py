"""Starts `leveret kit`. As a program, it runs a command with the variable LEVERET_KIT_URL set."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]
_BUILD = Path(os.environ.get("LEVERET_BUILD", _ROOT / "build/release"))
BINARY = Path(os.environ.get("LEVERET", _BUILD / "bin/leveret")).resolve()


@contextlib.contextmanager
def running_kit(*options):
    """Yields the kit's URL."""
    with subprocess.Popen([BINARY, "kit", *options], stdout=subprocess.PIPE, text=True) as kit:
        try:
            yield kit.stdout.readline().strip().split("=")[1]
        finally:
            kit.terminate()
    assert kit.returncode == 0


if __name__ == "__main__":
    with running_kit() as url:
        code = subprocess.call(sys.argv[1:], env={**os.environ, "LEVERET_KIT_URL": url})
    sys.exit(code)
