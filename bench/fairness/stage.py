"""What a case works with: a broker in its cgroup, and a neighbour beside."""

import base64
import collections
import dataclasses
import http.client
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, Callable, List, Optional

import leveret_broker
from fairness import ROOT
from fairness.client import Client, Refused
from memory_cgroup import Cgroup

# It is for tests, and would end a long run.
leveret_broker.faulthandler.cancel_dump_traceback_later()

MIB = 1 << 20
SAMPLES_S = 0.02
PREPARING_S = 120
CALM_S = 0.3
CALM_SHARE = 0.2
AFTERMATH_S = 10
STOP_S = 30


class OutOfTime(Exception):
    pass


@dataclasses.dataclass
class Options:
    binary: str
    memory: int  # MiB
    seconds: float  # that a case may take
    folder: Optional[str]
    settings: List[str]


def memory_of(pid: int) -> int:
    """In MiB, without files that are mapped."""
    kib = 0
    try:
        for line in Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith(("RssAnon:", "RssShmem:")):
                kib += int(line.split()[1])
    except OSError:
        pass
    return kib * 1024 // MIB


def out_of_time(number: int, frame: Any) -> None:
    raise OutOfTime


class Stage:
    """`with` ends the broker, the neighbour and all clients."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.folder = Path(tempfile.mkdtemp(prefix="leveret-fair-",
                                            dir=options.folder))
        self.cgroup = Cgroup(options.memory * MIB)
        self.broker: Any = None
        self.neighbour: Any = None
        self.clients: List[Client] = []
        self.before = self.peak = 0
        self.began: Optional[float] = None
        self.going = True
        self.failures: List[str] = []
        signal.signal(signal.SIGALRM, out_of_time)
        signal.setitimer(signal.ITIMER_REAL, PREPARING_S)

    # For cases.

    def start(self, *settings: str) -> None:
        """The broker; and the neighbour when it is up."""
        self.start_broker(*settings)
        self.neighbour = leveret_broker.spawn(
            [sys.executable, "-B", "-m", "fairness.neighbour",
             str(self.broker.port), str(self.broker.process.pid)],
            cwd=ROOT / "bench", text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE)
        while not self.ask()["trips"]:
            time.sleep(0.01)

    def start_broker(self, *settings: str) -> None:
        limits = [] if self.cgroup.path else [
            "total_memory_available_override_value="
            f"{self.options.memory}MiB"]
        self.broker = leveret_broker.Broker(
            self.folder / "data",
            ["management.tcp.port=0", "management.tcp.ip=127.0.0.1",
             "prometheus.tcp.port=0", "prometheus.tcp.ip=127.0.0.1",
             *limits, *self.options.settings, *settings],
            prefix=self.cgroup.prefix())
        self.broker.binary = self.options.binary
        self.broker.launch()
        threading.Thread(target=self.sample, daemon=True).start()
        try:
            self.broker.await_ready()
        except RuntimeError:
            raise Refused("at the start: " + self.last_line()) from None

    def begin(self) -> None:
        """What came before was preparation, and is not counted."""
        if self.neighbour:
            self.ask("begin")
            self.before = self.peak = self.memory()
        self.began = time.monotonic()
        signal.setitimer(signal.ITIMER_REAL, self.options.seconds)

    def client(self, user: str = "guest", vhost: str = "/") -> Client:
        client = Client(self.broker.port, user, vhost)
        self.clients.append(client)
        return client

    def http(self, method: str, path: str, body: Any = None,
             user: str = "guest", port: str = "http") -> bytes:
        """Users have their names as passwords. Raises Refused for 400 and
        above."""
        if not isinstance(body, (bytes, type(None))):
            body = json.dumps(body).encode()
        login = base64.b64encode(f"{user}:{user}".encode()).decode()
        connection = http.client.HTTPConnection("127.0.0.1",
                                                self.broker.ports[port])
        try:
            connection.request(method, path, body,
                               {"Authorization": "Basic " + login})
            answer = connection.getresponse()
            said = answer.read()
        except (http.client.HTTPException, OSError) as error:
            raise Refused(f"HTTP: {error!r}") from None
        finally:
            connection.close()
        if answer.status >= 400:
            raise Refused(f"HTTP {answer.status} {said[:200].decode()}")
        return said

    def ctl(self, *words: str) -> str:
        done = subprocess.run(
            [self.options.binary, "ctl", "--data-dir",
             str(self.folder / "data"), *words],
            capture_output=True, text=True)
        if done.returncode:
            raise Refused(f"ctl: {done.stderr.strip()[-200:]}")
        return done.stdout

    def total(self, kind: str) -> int:
        """Of queues, exchanges, connections, channels or consumers."""
        overview = json.loads(self.http("GET", "/api/overview"))
        return int(overview["object_totals"][kind])

    def await_total(self, kind: str, count: int) -> None:
        """Until there are no more."""
        while self.total(kind) > count:
            time.sleep(0.1)

    def await_neighbour(self) -> None:
        """Until it is served again."""
        trips = self.ask()["trips"]
        while self.ask()["trips"] == trips and self.broker.is_running():
            time.sleep(0.05)

    # For bench/fair.py.

    def is_gone(self) -> bool:
        """Where the broker has ended, but not by refusing to start."""
        code = self.broker.process.poll()
        return code is not None and (code < 0 or self.neighbour is not None)

    def ask(self, command: str = "") -> Any:
        """The neighbour, for what it has seen."""
        self.neighbour.stdin.write(command + "\n")
        self.neighbour.stdin.flush()
        return json.loads(self.neighbour.stdout.readline())

    def memory(self) -> int:
        return memory_of(self.broker.process.pid)

    def sample(self) -> None:
        while self.going:
            self.peak = max(self.peak, self.memory())
            time.sleep(SAMPLES_S)

    def work_ms(self) -> float:
        """The time for which the broker's threads had work until now."""
        total = 0.0
        for schedule in Path(f"/proc/{self.broker.process.pid}/task").glob(
                "*/schedstat"):
            try:
                total += sum(map(int, schedule.read_text().split()[:2])) / 1e6
            except OSError:
                pass  # a thread that has just ended
        return total

    def settle(self) -> None:
        """Until the broker has done what the case left to it."""
        end = time.monotonic() + AFTERMATH_S
        busy = True
        while busy and time.monotonic() < end and self.broker.is_running():
            before = self.work_ms()
            time.sleep(CALM_S)
            busy = self.work_ms() - before > CALM_S * CALM_SHARE * 1000

    def last_line(self) -> str:
        """Of the broker's log, without its time."""
        lines = self.broker.log_text().strip().splitlines() or [""]
        return str(lines[-1].partition("] ")[2] or lines[-1])

    def __enter__(self) -> "Stage":
        return self

    def __exit__(self, *error: Any) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)
        self.going = False
        if self.neighbour:
            self.neighbour.kill()
            self.neighbour.communicate()
        for client in self.clients:
            client.socket.close()
        if self.broker and self.broker.is_running():
            self.broker.process.terminate()
            try:
                self.broker.process.wait(STOP_S)
            except subprocess.TimeoutExpired:
                print(f"SIGTERM did not end the broker in {STOP_S} s")
                self.broker.kill()
        self.cgroup.remove()
        shutil.rmtree(self.folder, ignore_errors=True)


def together(count: int, action: Callable[[], object]) -> List[str]:
    """In threads; what each came to."""
    results: List[str] = []

    def one() -> None:
        try:
            action()
            results.append("done")
        except (Refused, OSError) as error:
            results.append(str(error))

    threads = [threading.Thread(target=one, daemon=True)
               for _ in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return results


def summary(results: List[str]) -> str:
    return "; ".join(f"{times:,} x {result}" for result, times in
                     collections.Counter(results).items())
