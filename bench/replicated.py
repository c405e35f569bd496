#!/usr/bin/python3
"""Measures what a replicated queue costs, and what its clients see in a failover.

Three nodes on this machine share a queue, and a single node is the reference.

1. One message stays unacknowledged while 40,000 of 32 KB pass. The result is each node's disk use.
2. `leveret bench` loads the queue at its leader. The results are the rate, the CPU time and the
   bytes written per message by all nodes, the most that one node wrote per byte of body, and
   the latency of a confirm. Then the idle nodes' wake-ups are counted. A load with many queues
   includes their declaration and deletion, so it needs a longer run.
3. A client at one follower publishes with a confirm for each message, and one at the other
   consumes, while the leader gets SIGKILL or SIGSTOP. The results are the longest wait for a
   confirm and the longest pause of deliveries.
"""

from __future__ import annotations

import argparse
import faulthandler
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, NamedTuple

from backlogs import cpu_s

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "tests" / "integration/helpers"))

CASES = {
    "1 KB persistent, confirm 1000":
        ["--size", "1024", "--persistent", "--confirm", "1000"],
    "the same, ack every 100":
        ["--size", "1024", "--persistent", "--confirm", "1000",
         "--ack", "100", "--prefetch", "1000"],
    "24 B persistent, window 1":
        ["--size", "24", "--persistent", "--confirm", "1"],
}
# The tool counts acks per queue. With "every 100", its consumer holds up to 10 MB of 100 queues
# unacknowledged, and 100 MB of 1,000 queues, which is more than a shard's log in memory.
CASES |= {
    f"{queues} queues, ack every {every}": [
        "--size", "1024", "--persistent", "--confirm", "1000",
        "--ack", str(every), "--prefetch", "1000", "--queues", str(queues)]
    for queues in (100, 1000) for every in (1, 100)
}
IDLE_SECONDS = 5


def written_bytes(pid: int) -> int:
    """Returns the bytes passed to write calls, which Leveret does not use for sockets.

    The counter `write_bytes` can be many times too high, because a small write to the page cache
    counts as a whole folio.
    """
    text = Path(f"/proc/{pid}/io").read_text(encoding="ascii")
    return int(text.split("wchar: ")[1].split()[0])


def wake_ups(pids: list[int]) -> int:
    """Returns the voluntary context switches of all threads."""
    files = (file for pid in pids for file in Path(f"/proc/{pid}/task").glob("*/status"))
    texts = (file.read_text(encoding="ascii") for file in files)
    return sum(int(text.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for text in texts)


def idle(nodes: Any) -> None:
    pids = nodes.pids()
    before = wake_ups(pids)
    time.sleep(IDLE_SECONDS)
    rate = (wake_ups(pids) - before) / IDLE_SECONDS / len(pids)
    print(f"{nodes.name:10} idle: {rate:.0f} wake-ups per node and second", flush=True)


def bench(leveret: str, nodes: Any, options: list[str]) -> Any:
    """At the node that serves the queue."""
    port = nodes.ports()[nodes.server_of_queue()]
    # With several queues, the tool declares and deletes its own.
    queue = [] if "--queues" in options else ["--declare", "none", "--keep", "--queue-prefix", "q"]
    done = subprocess.run(
        [leveret, "bench", "--url", f"amqp://guest:guest@127.0.0.1:{port}",
         "--json", *queue, "--drain", *options],
        capture_output=True, text=True, check=True)
    return json.loads(done.stdout)


class Figures(NamedTuple):
    rate: float
    cpu_us: float
    written: float
    # This is the bytes written per byte of body, at the node that wrote most.
    amplification: float
    confirm_us: float


def load(leveret: str, nodes: Any, case: list[str], seconds: int) -> Figures:
    """The queue is the nodes' own."""
    nodes.make_queue()
    pids = nodes.pids()
    before, written_before = cpu_s(pids), [written_bytes(pid) for pid in pids]
    said = bench(leveret, nodes, ["--seconds", str(seconds), *case])
    written = [(written_bytes(pid) - start) / said["consumed"]
               for pid, start in zip(pids, written_before)]
    return Figures(
        said["consume_rate"],
        (cpu_s(pids) - before) * 1e6 / said["consumed"],
        sum(written),
        max(written) / int(case[case.index("--size") + 1]),
        said["confirm_us"]["p50"])


def compare(options: argparse.Namespace, contenders: list[Any],
            name: str) -> None:
    """They take turns, since the machine's speed drifts. Medians; a ratio is
    to the first contender in the same turn."""
    turns = [[load(options.leveret, nodes, CASES[name], options.seconds)
              for nodes in contenders] for _ in range(options.turns)]
    for place, nodes in enumerate(contenders):
        columns = zip(*(turn[place] for turn in turns))
        own = Figures._make(statistics.median(one) for one in columns)
        rate = statistics.median(
            turn[place].rate / turn[0].rate for turn in turns)
        confirm = statistics.median(
            turn[place].confirm_us / turn[0].confirm_us for turn in turns)
        written = (f"{own.written:6.0f} bytes written ({own.amplification:.2f} per node and byte)"
                   if nodes.writes_only_files else "writes not counted")
        print(f"{name:30} {nodes.name:10} {own.rate:8.0f}/s ({rate:.2f} x), "
              f"{own.cpu_us:7.2f} us CPU per message, "
              f"{written}, "
              f"confirm p50 {own.confirm_us:.0f} us ({confirm:.2f} x)",
              flush=True)


def hold_one(leveret: str, nodes: Any) -> None:
    """Without the ballast, which is there from the start."""
    nodes.make_queue()
    with nodes.connect(0) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", "q-0", b"held", nodes.persistent)
        channel.basic_get("q-0")
        bench(leveret, nodes, [
            "--size", "32768", "--persistent", "--confirm", "100",
            "--ack", "10", "--prefetch", "100", "--messages", "40000"])
        sizes = [sum(file.stat().st_blocks for file in node.data.rglob("*")
                     if file.name != "ballast") // 2048
                 for node in nodes.cluster.nodes]
    print(f"{nodes.name:10} one unacknowledged, 40,000 of 32 KB passed: "
          f"{sizes} MiB on disk", flush=True)


class Client(threading.Thread):
    """Notes the time of each message until it is told to end."""

    def __init__(self, nodes: Any, place: int) -> None:
        super().__init__(daemon=True)
        self.channel = nodes.connect(place).channel()
        self.properties = nodes.persistent
        self.times: list[float] = []
        self.ending = threading.Event()


class Publisher(Client):
    """One message after the other, each when the last one is confirmed."""

    def run(self) -> None:
        self.channel.confirm_delivery()
        while not self.ending.is_set():
            self.channel.basic_publish("", "q-0", b"x" * 1024, self.properties)
            self.times.append(time.monotonic())


class Consumer(Client):
    def run(self) -> None:
        for method, _, _ in self.channel.consume("q-0",
                                                 inactivity_timeout=0.5):
            if method is not None:
                self.times.append(time.monotonic())
                self.channel.basic_ack(method.delivery_tag)
            if self.ending.is_set():
                return


def longest_gap(times: list[float]) -> float:
    """The last one is when it was told to end."""
    return max(after - before for before, after in zip(times, times[1:]))


def lose_servers(nodes: Any, how: signal.Signals, rounds: int) -> None:
    """A line for what publishers, and one for what consumers notice."""
    waits, pauses = [], []
    for _ in range(rounds):
        nodes.make_queue()
        server = nodes.server_of_queue()
        left = [i for i in range(3) if i != server]
        clients: list[Client] = [Publisher(nodes, left[0]),
                                 Consumer(nodes, left[1])]
        for client in clients:
            client.start()
        time.sleep(1)
        os.kill(nodes.pids()[server], how)
        time.sleep(nodes.patience_s[how])
        for client in clients:
            client.times.append(time.monotonic())
            client.ending.set()
            client.join()
        waits.append(longest_gap(clients[0].times) * 1000)
        pauses.append(longest_gap(clients[1].times) * 1000)
        if how == signal.SIGSTOP:
            os.kill(nodes.pids()[server], signal.SIGCONT)
        else:
            nodes.bring_back(server)
        nodes.await_all()
    for what, times in (("wait for a confirm", waits),
                        ("pause of deliveries", pauses)):
        print(f"{nodes.name:10} longest {what} over {how.name}: "
              f"min {min(times):.0f}, median {statistics.median(times):.0f}, "
              f"max {max(times):.0f} ms", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=4)
    default = str(HERE.parent / "build/release/bin/leveret")
    parser.add_argument("--leveret", default=default)
    parser.add_argument("--single", default=default)
    parser.add_argument("--set", metavar="KEY=VALUE", action="append", default=[],
                        help="a setting of the cluster of --leveret")
    parser.add_argument("--against", metavar="PATH", action="append", default=[],
                        help="adds a cluster of this build, with default settings")
    parser.add_argument("--rabbitmq", nargs="?", const="/usr/lib/rabbitmq/bin", metavar="DIR",
                        help="adds a quorum queue; DIR is a conda prefix, by default Debian's")
    parser.add_argument("--data-dir", type=Path, help="/dev/shm excludes the disk")
    parser.add_argument("--only", metavar="TEXT", default="",
                        help="runs only the loads of step 2 whose names contain this")
    options = parser.parse_args()
    os.environ["LEVERET"] = options.leveret
    # They read LEVERET.
    from replicated_nodes import LeveretNodes, RabbitMqNodes, SingleNode
    # The tests' watchdog would end a long run, and leave its nodes behind.
    faulthandler.cancel_dump_traceback_later()

    with tempfile.TemporaryDirectory(
            prefix="leveret-replicated-", dir=options.data_dir) as scratch:
        contenders: list[Any] = [
            SingleNode(Path(scratch, "alone"), options.single),
            LeveretNodes(Path(scratch), options.leveret, "replicated", options.set)]
        for number, binary in enumerate(options.against, 1):
            folder = Path(scratch, f"other {number}")
            folder.mkdir()
            contenders.append(LeveretNodes(folder, binary, folder.name, []))
        if options.rabbitmq:
            contenders.append(RabbitMqNodes(Path(scratch), options.rabbitmq))
        try:
            for nodes in contenders:
                nodes.start()
            if not options.only:
                hold_one(options.leveret, contenders[1])
            # The tool's own queues would be classic ones at RabbitMQ.
            leverets = contenders[:-1] if options.rabbitmq else contenders
            for name, case in CASES.items():
                if options.only in name:
                    compare(options, leverets if "--queues" in case else contenders, name)
            if options.only:
                return
            for nodes in leverets[1:]:
                idle(nodes)
            for how in (signal.SIGKILL, signal.SIGSTOP):
                for nodes in contenders[1:]:
                    if options.rounds > 0:
                        lose_servers(nodes, how, options.rounds)
        finally:
            for nodes in contenders:
                nodes.close()


if __name__ == "__main__":
    main()
