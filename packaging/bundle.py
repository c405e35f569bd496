"""The binary with its libraries beside it, as wheel, npm package and jar have it.

    bin/leveret
    bin/leveret.libs/librocksdb.so.7.8 ...
    licenses/librocksdb7.8 ...

The binary looks into leveret.libs first: its build says so. Only glibc, 2.34 or
newer, and libgcc_s are the machine's.
"""

from __future__ import annotations

import platform
import re
import shutil
import struct
import subprocess
from pathlib import Path

from installed import ROOT

# These libraries come from the machine. Debian's libgcc_s would need glibc 2.35,
# and every system that the manylinux standard covers has its own.
SYSTEM = re.compile(r"(linux-vdso|ld-linux.*|lib(c|m|dl|rt|pthread|resolv|gcc_s))\.")
CXX_RUNTIME = "libstdc++.so.6"
# The program loads these when it first needs them: the name that it tries first, and the link in
# Debian's -dev package. A machine's own versions may need a newer OpenSSL than the bundle has.
LOADED_LATER = {"libcurl.so.4": "libcurl.so", "libldap-2.5.so.0": "libldap.so"}
COMMON = Path("/usr/share/common-licenses")


def _said(*command: str | Path) -> str:
    return subprocess.run(command, check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def _libraries(binary: Path) -> dict[str, Path]:
    """Name to file of each shared library that the loader takes for it."""
    found = re.findall(r"^\s*(\S+) => (\S+)", _said("ldd", binary), re.M)
    return {name: Path(path) for name, path in found
            if not SYSTEM.match(name)}


def _package(library: Path) -> str:
    """Debian's, which has the library's licence."""
    # The compiler's C++ runtime may come from elsewhere, and has the same licence.
    if library.name == CXX_RUNTIME:
        return "libstdc++6"
    path = str(library.resolve())
    # What is in /usr/lib may be known as in /lib.
    for name in (path, path.removeprefix("/usr")):
        done = subprocess.run(["dpkg", "-S", name], text=True, check=False,
                              capture_output=True)
        if done.returncode == 0:
            return done.stdout.split(":")[0]
    raise RuntimeError(f"no package has {library}")


def _copy_licenses(libraries: list[Path], target: Path) -> None:
    target.mkdir(parents=True)
    shutil.copy(ROOT / "LICENSE", target / "leveret")
    # What is linked in: Boost (for its shared libraries, too), libraft, ...
    shutil.copy(ROOT / "packaging/debian/copyright", target / "linked-in")
    for package in {_package(library) for library in libraries}:
        if not package.startswith("libboost"):
            shutil.copy(f"/usr/share/doc/{package}/copyright",
                        target / package)
    named = {name.rstrip(".") for file in target.iterdir() for name in
             re.findall(rf"{COMMON}/([\w.+-]+)", file.read_text())}
    for name in named:
        if (COMMON / name).is_file():
            shutil.copy(COMMON / name, target / name)


def _version_hash(name: bytes) -> bytes:
    """Returns the first fields of ELF's record of a needed version: its hash, and no flags."""
    value = 0
    for byte in name:
        value = (value << 4) + byte
        value = (value ^ (value >> 24 & 0xF0)) & 0x0FFFFFFF
    return struct.pack("=IH", value, 0)


def _allow_older_glibc(runtime: Path, binary: Path) -> None:
    """Makes the C++ runtime ask for glibc 2.34 instead of 2.36.

    It needs only arc4random() from 2.36, and the binary defines that function.
    """
    needed = re.findall(r"GLIBC_2\.36\)?\s+(\w+)", _said("objdump", "-T", runtime))
    defined = _said("nm", "--dynamic", "--defined-only", binary).split()
    if needed != ["arc4random"] or "arc4random" not in defined:
        return
    data = runtime.read_bytes()
    new, old = b"GLIBC_2.36", b"GLIBC_2.34"
    for before, after in ((new, old), (_version_hash(new), _version_hash(old))):
        if data.count(before) != 1:
            raise RuntimeError(f"{runtime} does not contain {before!r} exactly once")
        data = data.replace(before, after)
    runtime.write_bytes(data)


def make_bundle(build: Path, target: Path) -> None:
    """Fills target/ from build/bin/leveret."""
    binary = target / "bin/leveret"
    shared = target / "bin/leveret.libs"
    shared.mkdir(parents=True)
    built = build / "bin/leveret"
    subprocess.run(["strip", "-o", binary, built], check=True)
    libraries = _libraries(built)
    for name, link in LOADED_LATER.items():
        path = Path(f"/usr/lib/{platform.machine()}-linux-gnu", link)
        libraries = {name: path, **_libraries(path), **libraries}
    for name, path in libraries.items():
        shutil.copy(path.resolve(), shared / name)
    subprocess.run(["strip", shared / CXX_RUNTIME], check=True)
    _allow_older_glibc(shared / CXX_RUNTIME, binary)
    _copy_licenses(list(libraries.values()), target / "licenses")
    elsewhere = [name for name, path in _libraries(binary).items()
                 if path.parent.resolve() != shared.resolve()]
    if elsewhere:
        raise RuntimeError(f"{binary} does not take its own {elsewhere}")


def needed_glibc(target: Path) -> tuple[int, int]:
    """The version of glibc that a bundle needs, such as (2, 34)."""
    files = [target / "bin/leveret",
             *(target / "bin/leveret.libs").iterdir()]
    symbols = _said("objdump", "-T", *files)
    return max((int(major), int(minor)) for major, minor in
               re.findall(r"GLIBC_(\d+)\.(\d+)", symbols))
