"""Makes the wheels `leveret`, with the binary for this platform and without it
for all others. It is the build back end that pyproject.toml names.

    python3 packaging/python_wheel.py DIRECTORY

It requires nothing but Python and what builds the broker, no network either.
"""

from __future__ import annotations

import base64
import hashlib
import io
import platform
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path
from typing import Any

from bundle import make_bundle, needed_glibc
from installed import ROOT, build_directory, version

SOURCES = ROOT / "packaging/python/leveret"
ENTRY_POINTS = """\
[console_scripts]
leveret = leveret.__main__:main

[pytest11]
leveret = leveret.pytest_plugin
"""


def metadata() -> str:
    return f"""Metadata-Version: 2.1
Name: leveret
Version: {version()}
Summary: A message broker for AMQP 0-9-1, and a fresh one for each test
License: Apache-2.0
Requires-Python: >=3.8
Classifier: Framework :: Pytest
Description-Content-Type: text/markdown

{(SOURCES.parent / "README.md").read_text()}"""


class Wheel:
    """A wheel that is being written; RECORD comes last."""

    def __init__(self, path: Path) -> None:
        self._zip = zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED)
        self._record: list[str] = []

    def add(self, name: str, data: bytes, executable: bool = False) -> None:
        entry = zipfile.ZipInfo(name)  # of 1980: equal builds are equal files
        entry.compress_type = zipfile.ZIP_DEFLATED
        entry.external_attr = (0o100755 if executable else 0o100644) << 16
        self._zip.writestr(entry, data)
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest())
        hashed = digest.rstrip(b"=").decode()
        self._record.append(f"{name},sha256={hashed},{len(data)}")

    def add_tree(self, directory: Path, prefix: str) -> None:
        for path in sorted(directory.rglob("*")):
            if path.is_file() and "__pycache__" not in path.parts:
                self.add(f"{prefix}/{path.relative_to(directory).as_posix()}",
                         path.read_bytes(), bool(path.stat().st_mode & 0o100))

    def close(self, information: str) -> None:
        name = f"{information}/RECORD"
        self.add(name, "\n".join([*self._record, f"{name},,", ""]).encode())
        self._zip.close()


def information() -> str:
    return f"leveret-{version()}.dist-info"


def prepare_metadata_for_build_wheel(
        metadata_directory: str,
        config_settings: dict[str, Any] | None = None) -> str:
    """Without it pip builds the wheel to read it, and says that it reads."""
    del config_settings
    directory = Path(metadata_directory, information())
    directory.mkdir()
    (directory / "METADATA").write_text(metadata())
    (directory / "entry_points.txt").write_text(ENTRY_POINTS)
    return directory.name


def write_wheel(directory: str, bundle: Path | None) -> str:
    """Without a bundle, the wheel is for any platform. pip prefers one that fits better."""
    tag = "py3-none-any"
    if bundle:
        glibc = "_".join(map(str, needed_glibc(bundle)))
        tag = f"py3-none-manylinux_{glibc}_{platform.machine()}"
    name = f"leveret-{version()}-{tag}.whl"
    wheel = Wheel(Path(directory, name))
    wheel.add_tree(SOURCES, "leveret")
    if bundle:
        wheel.add_tree(bundle / "bin", "leveret/bin")
        wheel.add_tree(bundle / "licenses", f"{information()}/licenses")
    else:
        wheel.add(f"{information()}/licenses/leveret", (ROOT / "LICENSE").read_bytes())
    wheel.add(f"{information()}/METADATA", metadata().encode())
    wheel.add(f"{information()}/WHEEL", (
        f"Wheel-Version: 1.0\nGenerator: leveret\nRoot-Is-Purelib: {str(not bundle).lower()}\n"
        f"Tag: {tag}\n").encode())
    wheel.add(f"{information()}/entry_points.txt", ENTRY_POINTS.encode())
    wheel.close(information())
    return name


def build_wheel(wheel_directory: str,
                config_settings: dict[str, Any] | None = None,
                metadata_directory: str | None = None) -> str:
    del config_settings, metadata_directory
    if platform.system() != "Linux":
        return write_wheel(wheel_directory, None)
    build = build_directory()
    with tempfile.TemporaryDirectory() as scratch:
        make_bundle(build, Path(scratch))
        return write_wheel(wheel_directory, Path(scratch))


def build_sdist(sdist_directory: str,
                config_settings: dict[str, Any] | None = None) -> str:
    """What git knows of the tree."""
    del config_settings
    top = f"leveret-{version()}"
    listed = subprocess.run(["git", "-C", ROOT, "ls-files", "-z"], check=True,
                            text=True, stdout=subprocess.PIPE).stdout
    path = Path(sdist_directory, f"{top}.tar.gz")
    with tarfile.open(path, "w:gz", format=tarfile.PAX_FORMAT) as packed:
        for file in filter(None, listed.split("\0")):
            packed.add(ROOT / file, f"{top}/{file}")
        data = metadata().encode()
        entry = tarfile.TarInfo(f"{top}/PKG-INFO")
        entry.size = len(data)
        packed.addfile(entry, io.BytesIO(data))
    return path.name


if __name__ == "__main__":
    Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
    print(Path(sys.argv[1], write_wheel(sys.argv[1], None)))
    print(Path(sys.argv[1], build_wheel(sys.argv[1])))
