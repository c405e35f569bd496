"""Builds the C++ examples against the Debian packages, without Boost or any other package."""

import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import sys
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
add_subdirectory(pipeline)
add_subdirectory(outbox)
foreach(name readme coroutine cut_off)
    add_executable(${name} ${name}.cc)
    target_link_libraries(${name} PRIVATE leveret::leveret)
endforeach()
"""
# The client only consumes, so nothing but its own checks can tell it that its node is cut off.
CUT_OFF = """
#include <leveret/client.h>
#include <leveret/testing.h>
#include <future>
#include <iostream>
int main() {
    auto mq = leveret::TestBroker::start({.like = "leveret", .nodes = 3}).value();
    auto client = leveret::Client::connect_any({mq.amqp_uri(), mq.node(1).amqp_uri()}).value();
    client.declare_queue("jobs", {.type = "quorum"}).value();
    std::promise<std::string> heard;
    auto worker = client.consume("jobs", {}, [&](leveret::Delivery job) {
        heard.set_value(std::string(job.body()));
        job.ack();
    }).value();
    mq.isolate(0);
    auto other = leveret::Client::connect(mq.node(2).amqp_uri()).value();
    while (!other.publish({.routing_key = "jobs", .body = "heard"})) continue;
    std::cout << heard.get_future().get();
}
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
        cls.run_command("dpkg-deb", "-x", next(PACKAGES.glob("leveret_*.deb")), "server")
        for example in ("pipeline", "outbox"):
            shutil.copytree(ROOT / "examples" / example, cls.directory / example,
                            ignore=shutil.ignore_patterns("build"))
        for name, page in PAGES.items():
            program = re.search(r"^```cpp\n(.*?)^```$", (ROOT / page).read_text(), re.M | re.S)[1]
            (cls.directory / f"{name}.cc").write_text(program)
        (cls.directory / "cut_off.cc").write_text(CUT_OFF)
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

    def test_the_headers_need_no_exceptions_and_warn_of_a_dropped_consumer(self):
        (self.directory / "dropped.cc").write_text("""#include <leveret/client.h>
            void start(leveret::Client& client) {
                client.declare_queue("jobs").value();
                client.consume("jobs", {}, [](leveret::Delivery) {}).value();
            }""")
        flags = self.run_command("env", "PKG_CONFIG_PATH=usr/lib/pkgconfig",
                                 "pkg-config", "--cflags", "leveret++").split()
        output = self.run_command("g++", *flags, "-fno-exceptions", "-c", "dropped.cc")
        self.assertEqual(["4"], re.findall(r"dropped.cc:(\d+):\d+: warning", output))

    def test_the_outbox_keeps_its_order_while_the_remote_broker_is_down(self):
        program = self.directory / "build/outbox/outbox"
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            down = f"amqp://127.0.0.1:{unused.getsockname()[1]}"
            for number in range(7):
                done = subprocess.run([program, "stored", down, "orders"], cwd=self.directory,
                                      input=f"{number}\n", text=True, stdout=subprocess.PIPE,
                                      check=True, timeout=25)
                self.assertIn(f"accepted {number}", done.stdout)
        definitions = self.directory / "orders.json"
        definitions.write_text('{"queues": [{"vhost": "/", "name": "orders", "durable": true}]}')
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        with subprocess.Popen([self.directory / "server/usr/bin/leveret", "test", "--definitions",
                               definitions, "--until-stdin-ends"], **pipes) as remote:
            url = json.loads(remote.stdout.readline())["amqp_url"]
            with subprocess.Popen([program, "stored", url, "orders"], cwd=self.directory,
                                  **pipes) as outbox:
                sent = (line.split()[1] for line in outbox.stdout if line.startswith("sent"))
                self.assertEqual(list("0123456"), list(itertools.islice(sent, 7)))
                outbox.communicate()

    def test_a_consumer_leaves_a_node_that_is_cut_off(self):
        self.assertEqual("heard", self.run_command("build/cut_off"))

    def test_no_package_needs_boost(self):
        for package in self.packages:
            self.assertNotIn("boost", self.run_command("dpkg-deb", "--field", package, "Depends"))

    def test_no_file_is_in_two_packages(self):
        files = [line.split()[5] for package in self.packages
                 for line in self.run_command("dpkg-deb", "--contents", package).splitlines()
                 if not line.startswith("d")]
        self.assertEqual(sorted(set(files)), sorted(files))

    def test_the_pipeline_finishes_its_jobs(self):
        self.run_command("env", "PIPELINE=build/pipeline/pipeline", sys.executable,
                         ROOT / "tests/broker/app/pipeline_test.py",
                         "Kills.test_finishes_its_jobs_at_the_end_of_its_input")


if __name__ == "__main__":
    unittest.main(verbosity=2)
