"""`./dev` installs the right packages on each kind of system, and CMake names what is missing."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# These replace the programs that would change the machine. apt offers all but libraft 0.22.1.
FAKES = {
    "id": "echo 0",
    "dpkg-query": "exit 1",
    "apt-get": 'echo "apt-get $*" >>"$CALLS"',
    "apt-cache": 'echo " $2 | 0.18.1-1 | a source"',
    "tee": 'case $1 in /etc/*) echo "tee $1" >>"$CALLS";; esac; cat',
    "grep": f'case $* in *backports*|*debian_version) exit 1;; esac; {shutil.which("grep")} "$@"',
    "cmake": 'echo "cmake $*" >>"$CALLS"',
    "ninja": "true",
    "c++": "true",
}
REAL = ("bash", "dirname", "mkdir", "env", "mktemp", "rm", "cat", "touch", "nproc")


class Systems(unittest.TestCase):
    def build(self, os_release, without=(), code=0, **variables):
        """Returns the calls of the replaced programs, and what `dev` has printed."""
        tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(ROOT / "dev", tree)
        for folder in ("packaging", "tests"):
            (tree / folder).symlink_to(ROOT / folder)
        (tree / "build/release").mkdir(parents=True)
        for name in REAL:
            (tree / name).symlink_to(shutil.which(name))
        for name in FAKES.keys() - without:
            (tree / name).write_text(f"#!/bin/sh\n{FAKES[name]}\n")
            (tree / name).chmod(0o755)
        (tree / "os-release").write_text(os_release)
        (tree / "calls").touch()
        (tree / "build/release/CMakeCache.txt").write_text("LEVERET_TESTS:BOOL=OFF\n")
        done = subprocess.run(
            [tree / "dev", "build", "leveret"], capture_output=True, text=True, check=False,
            env={"PATH": str(tree), "CALLS": tree / "calls", "LEVERET_CACHE": "",
                 "LEVERET_OS_RELEASE": tree / "os-release", **variables})
        self.assertEqual(code, done.returncode, done.stderr)
        return (tree / "calls").read_text(), done.stderr

    def test_only_debian_12_gets_the_backports(self):
        calls, _ = self.build("ID=debian\nVERSION_CODENAME=bookworm\n")
        self.assertRegex(calls, r"(?s)tee /etc/apt.* libboost1.81-dev .* libraft-dev=0.22.1")
        calls, _ = self.build("ID=debian\nVERSION_CODENAME=trixie\n")
        self.assertRegex(calls, r" libboost-dev .* libraft-dev=0.22.1")
        self.assertNotIn("tee", calls)

    def test_a_second_build_of_the_broker_needs_no_benchmarks_either(self):
        self.assertIn("-DLEVERET_BENCH=OFF", self.build("ID=fedora\n")[0])

    def test_a_relative_gets_what_its_apt_offers(self):
        calls, said = self.build('ID=ubuntu\nID_LIKE="debian"\nVERSION_CODENAME=noble\n')
        self.assertRegex(calls, r"(?s)install .* libboost-dev .*cmake --build")
        self.assertNotRegex(calls, "tee|libraft")
        self.assertIn("apt does not offer libraft-dev 0.22.1", said)

    def test_another_system_builds_with_what_it_has(self):
        calls, _ = self.build("ID=fedora\n", LEVERET_CMAKE_OPTIONS="-DA=1 -DB=2")
        self.assertRegex(calls, r"^cmake --preset .* -DA=1 -DB=2\ncmake --build .*\n$")

    def test_another_system_lists_the_missing_tools(self):
        calls, said = self.build("ID=arch\n", without={"cmake", "c++"}, code=1)
        self.assertEqual("", calls)
        self.assertRegex(said, r"CMake 4.4 .* missing\n.*g[+][+] 16.* missing\n")


class Ranges(unittest.TestCase):
    def configure(self, rocksdb, *options):
        """Returns the lines about dependencies, for a RocksDB that claims this version."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "rocksdb").mkdir()
        (folder / "rocksdb/version.h").write_text("".join(
            f"#define ROCKSDB_{name} {number}\n"
            for name, number in zip(("MAJOR", "MINOR", "PATCH"), rocksdb.split("."))))
        options = (*os.environ.get("LEVERET_CMAKE_OPTIONS", "").split(), *options)
        done = subprocess.run(
            ["cmake", "--preset", "smallest", "-B", folder / "build",
             f"-DROCKSDB_INCLUDE_DIR={folder}", *options],
            cwd=ROOT, capture_output=True, text=True, check=False)
        lines = [line.strip() for line in done.stderr.splitlines() if " is needed" in line]
        self.assertEqual(bool(lines), done.returncode != 0, done.stderr)
        return lines

    def test_each_unmet_dependency_gets_one_line(self):
        self.assertEqual(
            ["RocksDB 7.8 to 11.x is needed, but this is 6.11.4",
             "CLI11 2.1 to 2.x is needed, but it is missing (Debian: libcli11-dev)"],
            self.configure("6.11.4", "-DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON"))

    def test_a_newer_major_version_needs_an_option(self):
        self.assertEqual([], self.configure("11.99.0"))
        self.assertRegex(self.configure("12.0.0")[0], "12.0.0; -DLEVERET_ALLOW_NEWER=ON")
        self.assertEqual([], self.configure("12.0.0", "-DLEVERET_ALLOW_NEWER=ON"))

    def test_a_library_that_the_host_fetches_has_no_version(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "CLI11Config.cmake").write_text("add_library(CLI11::CLI11 INTERFACE IMPORTED)\n")
        self.assertEqual([], self.configure("9.10.0", f"-DCLI11_DIR={folder}"))


if __name__ == "__main__":
    unittest.main()
