"""Makes the Debian packages leveret, libleveret0, libleveret-dev and
leveret-dev of a build.

    python3 packaging/debian_package.py DIRECTORY
"""

from __future__ import annotations

import gzip
import hashlib
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time
from email.utils import formatdate, parseaddr
from pathlib import Path

from installed import ROOT, build_directory, install, version
from manual import copy_manual, debian_changes

DEBIAN = ROOT / "packaging/debian"
NOBODY = "Local build", "nobody@leveret.example"
# These files are in libleveret-dev, and so not in leveret-dev.
C_HEADERS = ("leveret/leveret.h", "leveret/leveret_client.h")
C_FILES = ("usr/lib/libleveret.so", "usr/lib/pkgconfig/leveret.pc")
BROKER = """\
Section: net
Depends: {libraries}, adduser
Suggests: amqp-tools, libcurl4, libldap-2.5-0 | libldap2
Description: message broker for AMQP 0-9-1
 Leveret speaks AMQP 0-9-1 as RabbitMQ does, reads RabbitMQ's configuration and
 answers rabbitmqctl's verbs. It keeps durable queues on disk.
 .
 It installs beside RabbitMQ. Both listen on port 5672 unless they are told
 otherwise.
"""
SHARED = """\
Section: libs
Depends: {libraries}
Description: message broker for AMQP 0-9-1 - shared library
 A whole broker and its client inside a program in C++, or in any language that
 calls C.
"""
C_DEVELOPMENT = """\
Section: libdevel
Depends: {shared} (= {version})
Replaces: leveret-dev (<< {version})
Breaks: leveret-dev (<< {version})
Description: message broker for AMQP 0-9-1 - headers for C
 The C headers and the pkg-config file of the shared library, which runs a
 broker, a test broker or a client inside a program.
"""
DEVELOPMENT = """\
Section: libdevel
Depends: libleveret-dev (= {version})
Suggests: {libraries}
Description: message broker for AMQP 0-9-1 - libraries for embedding
 A whole broker inside a program, for tests and for programs that bring their
 own. It has the C++ headers, which CMake finds with
 find_package(leveret CONFIG). Only its static libraries need the suggested
 packages.
"""


def run(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, check=True, text=True, cwd=cwd,
                          stdout=subprocess.PIPE).stdout


def architecture() -> str:
    return run("dpkg", "--print-architecture").strip()


def needed_libraries(binary: Path) -> str:
    """The packages that the binary's shared libraries come from."""
    with tempfile.TemporaryDirectory() as source:
        control = Path(source, "debian/control")
        control.parent.mkdir()
        control.write_text(
            "Source: leveret\n\nPackage: leveret\nArchitecture: any\n")
        # Debian's runtime libraries suffice, even if the loader prefers the compiler's.
        debians = f"-l/lib/{platform.machine()}-linux-gnu"
        said = run("dpkg-shlibdeps", "-O", debians, binary, cwd=Path(source))
    return said.strip().removeprefix("shlibs:Depends=")


def needed_headers(targets: str) -> str:
    """The packages that CMake's targets name files of, or look up."""
    found = {"libfmt-dev", "libssl-dev", "zlib1g-dev"}
    boost = ("/usr/include/boost/version.hpp", "/usr/lib/*/libboost_json.so",
             "/usr/lib/*/libboost_url.so")
    for path in {*boost, *re.findall(r'/usr/lib/[^;"]*\.so', targets)}:
        found.add(run("dpkg", "-S", path).split(":")[0])
    return ", ".join(sorted(found))


def distribution() -> str:
    """The name of this system's release, such as bookworm."""
    return platform.freedesktop_os_release().get("VERSION_CODENAME", "unstable")


def maintainer() -> str:
    """Who makes the package, by the variables that Debian's tools read."""
    name, address = parseaddr(os.environ.get("DEBEMAIL", ""))
    name = os.environ.get("DEBFULLNAME") or name
    return f"{name or NOBODY[0]} <{address or NOBODY[1]}>"


def write_documents(root: Path, package: str) -> None:
    documents = root / "usr/share/doc" / package
    documents.mkdir(parents=True)
    shutil.copy(DEBIAN / "copyright", documents)
    if package == "leveret":
        copy_manual(documents)
    said = f"""leveret ({version()}) {distribution()}; urgency=medium

{debian_changes(version())}

 -- {maintainer()}  {formatdate(time.time())}
"""
    (documents / "changelog.gz").write_bytes(
        gzip.compress(said.encode(), mtime=0))


def pack(root: Path, package: str, control: str, output: Path) -> Path:
    """root/ with its DEBIAN/ as a package."""
    write_documents(root, package)
    files = [path for path in sorted(root.rglob("*"))
             if path.is_file() and not path.is_symlink()
             and "DEBIAN" not in path.parts]
    data = root / "DEBIAN"
    data.mkdir(exist_ok=True)
    size = sum(path.stat().st_size for path in files) // 1024
    (data / "control").write_text(
        f"Package: {package}\nVersion: {version()}\n"
        f"Architecture: {architecture()}\nMaintainer: {maintainer()}\n"
        f"Installed-Size: {size}\nPriority: optional\n{control}")
    (data / "md5sums").write_text("".join(
        f"{hashlib.md5(path.read_bytes()).hexdigest()}  "
        f"{path.relative_to(root)}\n" for path in files))
    root.chmod(0o755)
    for path in root.rglob("*"):
        if path.is_symlink():
            continue
        executable = path.is_dir() or path.stat().st_mode & 0o100
        path.chmod(0o755 if executable else 0o644)
    package_file = output / f"{package}_{version()}_{architecture()}.deb"
    run("dpkg-deb", "--root-owner-group", "-Zxz", "-z3", "--build", root,
        package_file)
    return package_file


def pack_broker(build: Path, root: Path, output: Path) -> Path:
    install(build, "runtime", root / "usr")
    run("gzip", "-9n", root / "usr/share/man/man1/leveret.1")
    # From Debian 13 on, a package must not have files below /lib, which is a link.
    lib = "lib" if distribution() == "bookworm" else "usr/lib"
    for name, directory in (("leveret.service", f"{lib}/systemd/system"),
                            ("leveret.conf", "etc/leveret"),
                            ("postinst", "DEBIAN"), ("prerm", "DEBIAN"),
                            ("postrm", "DEBIAN")):
        (root / directory).mkdir(parents=True, exist_ok=True)
        shutil.copy(DEBIAN / name, root / directory)
        if directory == "DEBIAN":
            (root / directory / name).chmod(0o755)
    (root / "DEBIAN/conffiles").write_text("/etc/leveret/leveret.conf\n")
    libraries = needed_libraries(root / "usr/bin/leveret")
    control = BROKER.format(libraries=libraries)
    return pack(root, "leveret", control, output)


def interface() -> str:
    """The number in the shared library's soname."""
    return version().split(".")[0]


def pack_shared(build: Path, root: Path, output: Path) -> Path:
    install(build, "library", root / "usr")
    package = f"libleveret{interface()}"
    library, = root.glob("usr/lib/libleveret.so.*.*.*")
    (root / "DEBIAN").mkdir()
    (root / "DEBIAN/shlibs").write_text(
        f"libleveret {interface()} {package} (>= {version()})\n")
    (root / "DEBIAN/triggers").write_text("activate-noawait ldconfig\n")
    control = SHARED.format(libraries=needed_libraries(library))
    return pack(root, package, control, output)


def pack_c_development(build: Path, root: Path, output: Path) -> Path:
    link, settings = (root / name for name in C_FILES)
    (root / "usr/include/leveret").mkdir(parents=True)
    settings.parent.mkdir(parents=True)
    for name in C_HEADERS:
        shutil.copy(ROOT / "broker/include" / name, root / "usr/include" / name)
    shutil.copy(build / "leveret.pc", settings)
    link.symlink_to(f"libleveret.so.{interface()}")
    control = C_DEVELOPMENT.format(shared=f"libleveret{interface()}",
                                   version=version())
    return pack(root, "libleveret-dev", control, output)


def pack_development(build: Path, root: Path, output: Path) -> Path:
    install(build, "development", root / "usr")
    # The packages that this one depends on have these files.
    for path in (*(root / name for name in C_FILES),
                 *(root / "usr/include" / name for name in C_HEADERS),
                 *root.glob("usr/lib/libleveret.so.*")):
        path.unlink()
    targets = next(root.rglob("leveret-targets.cmake"))
    text = targets.read_text()
    # Debian 12 has no libraft of this version: the package brings it.
    for raft in set(re.findall(r'/[^;"]*/libraft\.a', text)):
        library = targets.parents[2] / "leveret"
        library.mkdir(exist_ok=True)
        shutil.copy(raft, library)
        run("strip", "--strip-debug", library / "libraft.a")
        place = library.relative_to(root / "usr") / "libraft.a"
        text = text.replace(raft, f"${{_IMPORT_PREFIX}}/{place}")
    targets.write_text(text)
    control = DEVELOPMENT.format(version=version(),
                                 libraries=needed_headers(text))
    return pack(root, "leveret-dev", control, output)


def main() -> None:
    output = Path(sys.argv[1])
    output.mkdir(parents=True, exist_ok=True)
    build = build_directory()
    for make in (pack_broker, pack_shared, pack_c_development,
                 pack_development):
        with tempfile.TemporaryDirectory() as scratch:
            print(make(build, Path(scratch, "root"), output))


if __name__ == "__main__":
    main()
