"""Makes the npm package `leveret`.

    python3 packaging/npm_package.py DIRECTORY     leveret-VERSION.tgz
    python3 packaging/npm_package.py --in-place    the binary, into this tree

npm itself calls the latter when it installs from a git URL, and then packs the
tree as the root's package.json says.
"""

from __future__ import annotations

import json
import platform
import shutil
import sys
import tarfile
import tempfile
from pathlib import Path

from bundle import make_bundle
from installed import ROOT, build_directory, version

SOURCES = ROOT / "packaging/node"
ARCHITECTURES = {"x86_64": "x64", "aarch64": "arm64"}


def fill(target: Path) -> None:
    """Puts bin/ and licenses/ into target/."""
    for name in ("bin", "licenses"):
        shutil.rmtree(target / name, ignore_errors=True)
    make_bundle(build_directory(), target)


def description() -> str:
    """The root's package.json, for a package that has its files on top."""
    text = (ROOT / "package.json").read_text().replace("packaging/node/", "")
    fields = json.loads(text)
    del fields["scripts"], fields["files"]
    fields["version"] = version()
    fields["cpu"] = [ARCHITECTURES[platform.machine()]]
    return json.dumps(fields, indent=2) + "\n"


def make_package(output: Path) -> Path:
    output.mkdir(parents=True, exist_ok=True)
    package = output / f"leveret-{version()}.tgz"
    with tempfile.TemporaryDirectory() as scratch:
        target = Path(scratch, "package")
        target.mkdir()
        for source in SOURCES.iterdir():
            if source.is_file():
                shutil.copy(source, target)
        fill(target)
        (target / "package.json").write_text(description())
        with tarfile.open(package, "w:gz", compresslevel=6) as packed:
            packed.add(target, "package")
    return package


if __name__ == "__main__":
    if sys.argv[1] == "--in-place":
        fill(SOURCES)
    else:
        print(make_package(Path(sys.argv[1])))
