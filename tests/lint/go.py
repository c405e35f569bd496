"""Go's linters."""

import os
import subprocess
from pathlib import Path


def gofmt(root: Path, paths: list[str]) -> bool:
    done = subprocess.run(["gofmt", "-d", *paths], cwd=root, check=False, stdout=subprocess.PIPE,
                          text=True)
    print(done.stdout, end="")
    return done.returncode == 0 and not done.stdout


def vet(root: Path, paths: list[str]) -> bool:
    """Checks the whole package of each file, because Go compiles no less than that."""
    environment = {**os.environ, "GOPROXY": "off", "CGO_ENABLED": "0"}
    codes = [subprocess.run(["go", "vet", "."], cwd=folder, env=environment, check=False).returncode
             for folder in sorted({(root / path).parent for path in paths})]
    return not any(codes)
