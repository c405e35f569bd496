"""Makes the npm package `leveret`, which has no binary, and the package of this
platform, which has the same files and the binary.

    python3 packaging/npm_package.py DIRECTORY     leveret-*.tgz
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
from typing import Any

from bundle import make_bundle
from installed import ROOT, build_directory, version

SOURCES = ROOT / "packaging/node"
ARCHITECTURES = {"x86_64": "x64", "aarch64": "arm64"}


def fill(target: Path) -> None:
    """Puts bin/ and licenses/ into target/."""
    for name in ("bin", "licenses"):
        shutil.rmtree(target / name, ignore_errors=True)
    make_bundle(build_directory(), target)


def common_fields() -> dict[str, Any]:
    """The root's package.json, for a package that has its files on top."""
    text = (ROOT / "package.json").read_text().replace("packaging/node/", "")
    fields = {**json.loads(text), "version": version()}
    del fields["scripts"], fields["files"]
    return fields


def pack(target: Path, fields: dict[str, Any], output: Path) -> Path:
    (target / "package.json").write_text(json.dumps(fields, indent=2) + "\n")
    package = output / f"{fields['name']}-{version()}.tgz"
    with tarfile.open(package, "w:gz", compresslevel=6) as packed:
        packed.add(target, "package")
    return package


def make_packages(output: Path) -> None:
    output.mkdir(parents=True, exist_ok=True)
    fields = common_fields()
    names = [f"leveret-linux-{one}" for one in ARCHITECTURES.values()]
    with tempfile.TemporaryDirectory() as scratch:
        target = Path(scratch, "package")
        target.mkdir()
        for source in SOURCES.iterdir():
            if source.is_file():
                shutil.copy(source, target)
        # npm would fetch an optional dependency from a registry, where anyone could publish that
        # name. It never fetches an optional peer.
        print(pack(target, {
            **fields, "peerDependencies": dict.fromkeys(names, version()),
            "peerDependenciesMeta": dict.fromkeys(names, {"optional": True})}, output))
        fill(target)
        cpu = ARCHITECTURES[platform.machine()]
        del fields["bin"]
        print(pack(target, {**fields, "name": f"leveret-linux-{cpu}", "os": ["linux"],
                            "cpu": [cpu], "libc": ["glibc"]}, output))


if __name__ == "__main__":
    if sys.argv[1] == "--in-place":
        fill(SOURCES)
    else:
        make_packages(Path(sys.argv[1]))
