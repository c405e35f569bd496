"""Makes leveret-VERSION.jar, and the pom that describes it for Maven.

    python3 packaging/java_package.py DIRECTORY

It needs Debian's JDK and junit5, and no network.
"""

from __future__ import annotations

import hashlib
import platform
import subprocess
import sys
import tempfile
from pathlib import Path

from bundle import make_bundle
from installed import ROOT, build_directory, version

SOURCES = ROOT / "packaging/java"
# The values are those of the JVM's property os.arch.
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "aarch64"}
JUNIT = [f"/usr/share/java/{name}.jar" for name in
         ("junit-jupiter-api", "junit-platform-commons", "opentest4j", "apiguardian-api")]


def add_program(content: Path) -> None:
    """Adds the bundle, and the index by which Binary.java unpacks it."""
    make_bundle(build_directory(), content)
    (content / "licenses").rename(content / "META-INF/licenses")
    program = content / "leveret" / f"Linux-{ARCHITECTURES[platform.machine()]}"
    (content / "bin").rename(program)
    files = sorted(path for path in program.rglob("*") if path.is_file())
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in files)).hexdigest()
    lines = [f"{version()}-{digest[:16]}", *(str(path.relative_to(program)) for path in files)]
    (program / "index").write_text("\n".join(lines) + "\n")


def add_pom(content: Path) -> str:
    """Adds the files from which Maven reads a jar's coordinates, and returns the pom."""
    pom = (SOURCES / "pom.xml").read_text().replace("@VERSION@", version())
    directory = content / "META-INF/maven/leveret/leveret"
    directory.mkdir(parents=True)
    (directory / "pom.xml").write_text(pom)
    (directory / "pom.properties").write_text(
        f"groupId=leveret\nartifactId=leveret\nversion={version()}\n")
    return pom


def make_package(output: Path) -> Path:
    output.mkdir(parents=True, exist_ok=True)
    jar = output / f"leveret-{version()}.jar"
    with tempfile.TemporaryDirectory() as scratch:
        content = Path(scratch)
        subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "--release", "11", "-Werror",
                        "-Xlint:all,-path", "-cp", ":".join(JUNIT), "-d", content,
                        *sorted(SOURCES.rglob("*.java"))], check=True)
        jar.with_suffix(".pom").write_text(add_pom(content))
        add_program(content)
        subprocess.run(["jar", "--create", "--file", jar, "-C", content, "."], check=True)
    return jar


if __name__ == "__main__":
    print(make_package(Path(sys.argv[1])))
