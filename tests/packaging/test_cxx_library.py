"""Builds the C++ examples against the Debian packages, without Boost or any other package."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from install_page import ROOT

PACKAGES = Path(os.environ["PACKAGES"])
PAGES = {"readme": "README.md", "coroutine": "docs/asio.md"}
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(host LANGUAGES CXX)
find_package(leveret CONFIG REQUIRED)
add_subdirectory(job_queue)
foreach(name readme coroutine)
    add_executable(${name} ${name}.cc)
    target_link_libraries(${name} PRIVATE leveret::leveret)
endforeach()
"""


class CxxLibraryTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(tempfile.mkdtemp(prefix="leveret-cxx-"))
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        cls.packages = [next(PACKAGES.glob(f"{name}_*.deb"))
                        for name in ("libleveret0", "libleveret-dev", "leveret-dev")]
        for package in cls.packages:
            cls.run_command("dpkg-deb", "-x", package, ".")
        shutil.copytree(ROOT / "examples/job_queue", cls.directory / "job_queue",
                        ignore=shutil.ignore_patterns("build"))
        for name, page in PAGES.items():
            program = re.search(r"^```cpp\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)[1]
            (cls.directory / f"{name}.cc").write_text(program)
        (cls.directory / "CMakeLists.txt").write_text(PROJECT)
        cls.run_command(
            "cmake", "-G", "Ninja", "-B", "build", f"-DCMAKE_PREFIX_PATH={cls.directory}/usr",
            *(f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("Boost", "fmt", "OpenSSL")))
        cls.run_command("cmake", "--build", "build", "--parallel", "1")

    @classmethod
    def run_command(cls, *command):
        done = subprocess.run(
            command, cwd=cls.directory, text=True, check=False, timeout=500,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0, f"exit {done.returncode}\n{done.stdout}"
        return done.stdout

    def test_the_readmes_example(self):
        self.assertEqual("job 17\n", self.run_command("build/readme"))

    def test_the_example_with_asio(self):
        self.assertEqual("job 17\n", self.run_command("build/coroutine"))

    def test_no_package_needs_boost(self):
        for package in self.packages:
            self.assertNotIn("boost", self.run_command("dpkg-deb", "--field", package, "Depends"))

    def test_no_file_is_in_two_packages(self):
        files = [line.split()[5] for package in self.packages
                 for line in self.run_command("dpkg-deb", "--contents", package).splitlines()
                 if not line.startswith("d")]
        self.assertEqual(sorted(set(files)), sorted(files))

    def test_the_job_queue_survives_kill_9(self):
        program = self.directory / "build/job_queue/job_queue"
        lines = []
        for first in (0, 100, 200):
            with subprocess.Popen([program, "jobs", "20"], cwd=self.directory, text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
                try:
                    process.stdin.write("".join(f"{first + i}\n" for i in range(100)))
                    process.stdin.flush()
                    while f"accepted {first + 50}\n" not in lines:
                        lines.append(process.stdout.readline())
                        self.assertTrue(lines[-1], "the program has ended")
                finally:
                    process.kill()
                lines += process.stdout.readlines()
        lines += self.run_command(program, "jobs", "0").splitlines()

        accepted, done = ({line.split()[1] for line in lines if line.startswith(word)}
                          for word in ("accepted", "done"))
        self.assertEqual(set(), accepted - done)
        self.assertEqual("", self.run_command(program, "jobs", "0"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
