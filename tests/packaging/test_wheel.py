"""The Python wheel in an environment of its own, away from the tree."""

from __future__ import annotations

import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path
from unittest import mock

import kombu  # type: ignore[import]

from install_page import ROOT, blocks
from source_repository import leave_out_compiler, make_repository

sys.path += [str(ROOT / "packaging"), str(ROOT / "tests/kit")]
import python_wheel  # noqa: E402
from running_kit import running_kit  # noqa: E402

PACKAGES = Path(os.environ["PACKAGES"])
KILLED = """
import os, signal, leveret
broker = leveret.start()
print(broker._process.pid, flush=True)
os.kill(os.getpid(), signal.SIGKILL)
"""
# The child lives until its standard input ends, which the test delays.
KILLED_WITH_A_CHILD = """
import os, signal, sys, leveret
broker = leveret.start()
if os.fork() == 0:
    sys.stdin.read()
    sys.exit()
print(broker._process.pid, flush=True)
os.kill(os.getpid(), signal.SIGKILL)
"""
STRICT_TESTS = """
import multiprocessing, signal
import kombu, pytest
from leveret import start

@pytest.fixture(scope="session")
def leveret_settings():
    return {"default_user": "shop", "default_pass": "p@ss/:word",
            "default_vhost": "a/b", "close_barrier.enabled": False,
            "management.path_prefix": "/mq"}

def connect(url):
    with kombu.Connection(url) as connection:
        connection.ensure_connection(max_retries=0)
        return connection.userid, connection.virtual_host

def test_the_settings_decide_the_login(leveret, amqp_url):
    assert connect(leveret.url) == ("shop", "a/b")
    assert connect(amqp_url)[0] == "shop"

def test_a_child_that_lives_on(amqp_url):
    multiprocessing.Process(target=signal.pause, daemon=True).start()

def test_a_child_cannot_stop_the_broker(leveret):
    child = multiprocessing.Process(target=leveret.stop)
    child.start()
    child.join()
    assert child.exitcode == 0
    connect(leveret.url)

def test_the_machine_configures_nothing(tmp_path, monkeypatch):
    (tmp_path / "site.conf").write_text("no_such_key = 1")
    monkeypatch.setenv("RABBITMQ_CONFIG_FILE", str(tmp_path / "site.conf"))
    monkeypatch.setenv("RABBITMQ_DEFAULT_USER", "app")
    for data_dir in (None, tmp_path / "data"):
        with start(data_dir=data_dir) as broker:
            assert connect(broker.url) == ("guest", "/")
        assert "configuration files: none" in broker.log()
    assert (tmp_path / "data/journal").exists()

def test_a_failed_start_leaves_nothing_open():
    with pytest.raises(RuntimeError, match="unknown key 'heartbaet'"):
        start({"heartbaet": 1})
"""


class WheelTest(unittest.TestCase):
    directory: Path
    environment: dict[str, str]
    serve: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.directory = Path(tempfile.mkdtemp(prefix="leveret-wheel-"))
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        for wheel in PACKAGES.glob("leveret-*.whl"):
            shutil.copy(wheel, cls.directory)
        # Debian's pytest and kombu are seen in there, no index is asked.
        cls.environment = {
            "PATH": "/usr/sbin:/usr/bin", "HOME": str(cls.directory),
            "PIP_NO_INDEX": "1", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
        make, install, cls.serve = blocks("Python")[0].splitlines()
        cls.run_command(f"{make} --system-site-packages\n{install}")

    @classmethod
    def run_command(cls, command: str, **environment: str) -> str:
        done = subprocess.run(
            ["bash", "-euc", command], cwd=cls.directory, check=False,
            text=True, env={**cls.environment, **environment},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0, f"exit {done.returncode}\n{done.stdout}"
        return done.stdout

    def test_serve(self) -> None:
        """As the page has it, but for the port."""
        command = f"exec {self.serve} --set listeners.tcp.default=127.0.0.1:0"
        with subprocess.Popen(
                ["bash", "-c", command], cwd=self.directory, text=True,
                env=self.environment, stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL) as process:
            assert process.stdout
            address = process.stdout.readline().split("//")[1].strip()
            with kombu.Connection(f"amqp://{address}") as connection:
                queue = connection.SimpleQueue("hello")
                queue.put("Hello, world")
                message = queue.get(timeout=60)
                self.assertEqual("Hello, world", message.payload)
                message.ack()
                queue.close()
            process.send_signal(signal.SIGTERM)
        self.assertEqual(0, process.returncode)

    def test_pytest(self) -> None:
        code = blocks("Python", "python")[0]
        again = code.replace("test_orders", "test_orders_again")
        (self.directory / "test_page.py").write_text(
            f"{code}\n\n{again}\n\ndef test_each_has_its_own(amqp_url):\n"
            "    with kombu.Connection(amqp_url) as connection:\n"
            "        assert connection.SimpleQueue('orders').qsize() == 0\n")
        said = self.run_command("env/bin/python -m pytest -q test_page.py")
        self.assertIn("3 passed", said)

    def test_the_example_project(self) -> None:
        shutil.copytree(ROOT / "examples/shop", self.directory / "shop")
        said = self.run_command("env/bin/python -m pytest -q shop")
        self.assertIn("8 passed", said)

    def test_another_platform_gets_a_wheel_that_attaches(self) -> None:
        shutil.copytree(ROOT / "examples/shop", self.directory / "mac/shop")
        self.run_command("env/bin/pip install --find-links . --target mac leveret "
                         "--platform macosx_14_0_arm64 --only-binary :all:")
        self.assertFalse((self.directory / "mac/leveret/bin").exists())
        tests = "PYTHONPATH=mac /usr/bin/python3 -m pytest -q mac/shop"
        self.assertIn("set LEVERET_KIT_URL", self.run_command(f"! {tests}"))
        with running_kit() as url:
            self.assertIn("8 passed", self.run_command(tests, LEVERET_KIT_URL=url))

    def test_the_source_needs_no_build_on_another_platform(self) -> None:
        with mock.patch("platform.system", return_value="Darwin"), \
                tempfile.TemporaryDirectory() as scratch:
            self.assertRegex(python_wheel.build_wheel(scratch), "-py3-none-any.whl$")

    def test_glibc_2_34_is_enough(self) -> None:
        """The tag comes from the symbols that the bundled files need."""
        wheel, = PACKAGES.glob("leveret-*-manylinux*.whl")
        self.assertIn("-manylinux_2_34_", wheel.name)

    def test_pytest_with_forks_settings_and_warnings_as_errors(self) -> None:
        (self.directory / "test_strict.py").write_text(STRICT_TESTS)
        # Debian's kombu uses deprecated interfaces when it is imported.
        said = self.run_command(
            "timeout 300 env/bin/python -X dev -m pytest -q -W error "
            "-W ignore::DeprecationWarning:kombu.utils.compat test_strict.py")
        self.assertIn("5 passed", said)
        self.assertNotIn("ResourceWarning", said)

    def test_a_forked_child_does_not_keep_the_broker_alive(self) -> None:
        with subprocess.Popen(
                [self.directory / "env/bin/python", "-c", KILLED_WITH_A_CHILD],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
            assert parent.stdout
            try:
                watched = os.pidfd_open(int(parent.stdout.readline()))
            except ProcessLookupError:
                return
            with os.fdopen(watched) as gone:
                self.assertTrue(select.select([gone], [], [], 60)[0])

    def test_unittest(self) -> None:
        (self.directory / "orders.py").write_text(
            blocks("Python", "python")[1])
        said = self.run_command("env/bin/python -m unittest orders")
        self.assertIn("\nOK", said)

    def test_settings_of_django(self) -> None:
        (self.directory / "settings.py").write_text(
            blocks("Python", "python")[2])
        self.run_command(
            "env/bin/python -c 'import kombu, settings\n"
            "with kombu.Connection(settings.CELERY_BROKER_URL) as one:\n"
            "    one.connect()'")

    def test_no_broker_outlives_a_killed_program(self) -> None:
        done = subprocess.run(
            [self.directory / "env/bin/python", "-c", KILLED], text=True,
            stdout=subprocess.PIPE, check=False)
        self.assertEqual(-signal.SIGKILL, done.returncode)
        # A process that is no child of ours: the kernel tells when it is gone.
        try:
            watched = os.pidfd_open(int(done.stdout))
        except ProcessLookupError:
            return
        with os.fdopen(watched) as gone:
            self.assertTrue(select.select([gone], [], [], 60)[0])

    def test_metadata_is_the_wheels_and_needs_no_build(self) -> None:
        """pip asks for it before it says that it builds."""
        with mock.patch.object(python_wheel, "build_directory") as build:
            name = python_wheel.prepare_metadata_for_build_wheel(
                str(self.directory))
        build.assert_not_called()
        wheel, = self.directory.glob("leveret-*-manylinux*.whl")
        with zipfile.ZipFile(wheel) as packed:
            for file in ("METADATA", "entry_points.txt"):
                self.assertEqual(
                    packed.read(f"{name}/{file}").decode(),
                    (self.directory / name / file).read_text())

    def test_from_source(self) -> None:
        repository = make_repository(self.directory / "source")
        self.run_command(
            f"env/bin/pip install --target other git+file://{repository}\n"
            "PYTHONPATH=other env/bin/python -m leveret --version",
            PATH=leave_out_compiler(self.directory / "tools"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
