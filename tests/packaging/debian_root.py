"""A small Debian of its own: the essential packages of this machine and those
that some others need, in a directory, known to the dpkg in there.

What is installed there finds nothing that it does not depend on. Needs root.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

# Nothing of it is seen outside, and everything in it ends with the command.
SETUP = """
set -e
root=$1; shift
mount --make-rprivate /
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
ip link set lo up
exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C \\
    chroot "$root" "$@"
"""
LEFT_OUT = ("/usr/share/man", "/usr/share/locale", "/usr/share/doc")


class Packages:
    """The packages of this machine, as dpkg knows them."""

    def __init__(self) -> None:
        self.status: dict[str, str] = {}
        self.provided: dict[str, str] = {}
        text = Path("/var/lib/dpkg/status").read_text(errors="replace")
        for entry in text.split("\n\n"):
            name = re.search(r"^Package: (.*)", entry, re.M)
            if name and "\nStatus: install ok installed" in entry:
                self.status[name[1]] = entry
                for other in self._names(entry, "Provides"):
                    self.provided.setdefault(other[0], name[1])

    @staticmethod
    def _names(entry: str, field: str) -> list[list[str]]:
        """Alternatives, for each that the field asks for."""
        line = re.search(rf"^{field}: (.*)", entry, re.M)
        wanted = line[1].split(",") if line else []
        return [[re.split(r"[ :(]", one.strip())[0] for one in each.split("|")]
                for each in wanted]

    def needed_by(self, names: list[str]) -> set[str]:
        """These, the essential ones, and all that they depend on."""
        found: set[str] = set()
        wanted = names + [name for name, entry in self.status.items()
                          if "\nEssential: yes" in entry]
        while wanted:
            name = wanted.pop()
            if name not in self.status:
                name = self.provided[name]
            if name in found:
                continue
            found.add(name)
            entry = self.status[name]
            for field in ("Pre-Depends", "Depends"):
                for ways in self._names(entry, field):
                    there = [way for way in ways if way in self.status] or [
                        self.provided[way] for way in ways
                        if way in self.provided]
                    wanted += there[:1]
        return found


class DebianRoot:
    def __init__(self, needed: list[str]) -> None:
        self.path = Path(tempfile.mkdtemp(prefix="leveret-debian-"))
        self.path.chmod(0o755)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.path / "usr" / name).mkdir(parents=True)
            (self.path / name).symlink_to(f"usr/{name}")
        packages = Packages()
        names = sorted(packages.needed_by(needed))
        self._copy_files(names)
        database = self.path / "var/lib/dpkg"
        for name in ("info", "updates", "triggers"):
            (database / name).mkdir(parents=True, exist_ok=True)
        (database / "status").write_text(
            "\n\n".join(packages.status[name] for name in names) + "\n\n")
        for name in names:
            for file in Path("/var/lib/dpkg/info").glob(f"{name}[.:]*list"):
                shutil.copy(file, database / "info")
        for name in ("dev", "proc", "tmp", "run", "etc", "root", "var/log"):
            (self.path / name).mkdir(parents=True, exist_ok=True)
        for name in ("passwd", "group"):
            shutil.copy(f"/usr/share/base-passwd/{name}.master",
                        self.path / "etc" / name)
        (self.path / "etc/hosts").write_text("127.0.0.1 localhost\n")
        # A link may point to a newer library of this machine that no package has.
        subprocess.run(["ldconfig", "-r", self.path], check=True)

    def _copy_files(self, names: list[str]) -> None:
        listed = subprocess.run(["dpkg", "-L", *names], check=True, text=True,
                                stdout=subprocess.PIPE).stdout
        files = sorted({line for line in listed.splitlines()
                        if line.startswith("/") and line != "/."
                        and not line.startswith(LEFT_OUT)})
        packed = subprocess.Popen(
            ["tar", "-C", "/", "-c", "--no-recursion", "--ignore-failed-read",
             "--verbatim-files-from", "-T", "-"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL)
        unpacked = subprocess.Popen(
            ["tar", "-C", self.path, "-x", "--keep-directory-symlink"],
            stdin=packed.stdout, stderr=subprocess.DEVNULL)
        assert packed.stdin and packed.stdout
        packed.stdout.close()
        packed.stdin.write("\n".join(
            "." + file for file in files).encode() + b"\n")
        packed.stdin.close()
        packed.wait()
        assert unpacked.wait() == 0

    def run(self, script: str) -> str:
        """What the script prints, on both streams."""
        done = subprocess.run(
            ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
             "bash", "-c", SETUP, "setup", self.path, "sh", "-euc", script],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            check=False)
        assert done.returncode == 0, f"exit {done.returncode}\n{done.stdout}"
        return done.stdout

    def remove(self) -> None:
        shutil.rmtree(self.path)
