#!/usr/bin/python3
"""Measures reading stored messages: the broker's CPU time, and the bytes that it reads from files.

Each run has a new broker, so a stream is replayed for the first time. The messages are in the
journal, or in RocksDB if the case makes the journal small. The figures are medians of the rounds.
"""

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import time
from typing import Any, NamedTuple

import peers

ROOT = pathlib.Path(__file__).resolve().parent.parent
SMALL_JOURNAL = ("journal.size=64MiB",)
QUEUE = ("--ack", "100", "--prefetch", "1000")
STREAM = ("--stream",)


class Case(NamedTuple):
    name: str
    options: tuple[str, ...]
    settings: tuple[str, ...] = ()
    queues: int = 1
    queues_read: int = 1
    restarts: bool = False


class Cost(NamedTuple):
    cpu_us: float
    read_per_byte: float


CASES = (
    Case("a stream in the journal", STREAM),
    Case("a stream in RocksDB", STREAM, SMALL_JOURNAL),
    Case("one of 100 interleaved streams", STREAM, queues=100),
    Case("all of 100 interleaved streams", STREAM, queues=100, queues_read=100),
    Case("a backlog in the journal", QUEUE),
    Case("a backlog in the journal, after a restart", QUEUE, restarts=True),
    Case("a backlog in RocksDB, after a restart", QUEUE, SMALL_JOURNAL, restarts=True),
)


def io_bytes(pid: int, field: str) -> int:
    """Returns a counter of the read and write calls. It omits recv() and send()."""
    return int(pathlib.Path(f"/proc/{pid}/io").read_text().split(f"{field}:")[1].split()[0])


def await_retirement(pid: int) -> None:
    before = -1
    while before != (before := io_bytes(pid, "wchar") >> 16):
        time.sleep(0.5)


def load(arguments: argparse.Namespace, broker: peers.Leveret, *options: str) -> dict[str, Any]:
    command = [arguments.leveret, "bench", "--url", broker.url, "--pid", str(broker.pid), "--json",
               "--size", str(arguments.size), *options]
    report: dict[str, Any] = json.loads(subprocess.check_output(command, timeout=600))
    return report


def measure(arguments: argparse.Namespace, binary: str, case: Case) -> Cost:
    broker = peers.Leveret(binary, case.settings)
    broker.start(idle_s=0)
    try:
        each = arguments.messages // case.queues
        load(arguments, broker, *case.options, "--persistent", "--confirm", "1000", "--keep",
             "--consumers", "0", "--queues", str(case.queues),
             "--messages", str(each * case.queues))
        await_retirement(broker.pid)
        if case.restarts:
            broker.restart_with_data()
        count = each * case.queues_read
        before = io_bytes(broker.pid, "rchar")
        report = load(arguments, broker, *case.options, "--producers", "0", "--declare", "none",
                      "--queues", str(case.queues_read), "--drain", "--messages", str(count))
        if report["consumed"] != count:
            sys.exit(f"{case.name}: {binary} delivered {report['consumed']} of {count} messages")
        read = io_bytes(broker.pid, "rchar") - before
        return Cost(report["server_cost"]["cpu_us_per_message"], read / count / arguments.size)
    finally:
        broker.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leveret", default=str(ROOT / "build/release/bin/leveret"))
    parser.add_argument("--against", metavar="PATH", help="another build, in alternating runs")
    parser.add_argument("--only", default="", metavar="TEXT", help="cases with this in their name")
    parser.add_argument("--messages", type=int, default=400_000)
    parser.add_argument("--size", type=int, default=1024)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    binaries = [arguments.leveret] + [arguments.against] * bool(arguments.against)
    columns = ["CPU µs per message", "bytes read per byte"]
    if arguments.against:
        columns += ["the other build: CPU µs", "bytes read", "CPU ratio"]
    print(f"| case | {' | '.join(columns)} |\n|---{'|---:' * len(columns)}|")
    for case in CASES:
        if arguments.only not in case.name:
            continue
        rounds = [[measure(arguments, binary, case) for binary in binaries]
                  for _ in range(arguments.rounds)]
        costs = [Cost(statistics.median(run.cpu_us for run in runs),
                      statistics.median(run.read_per_byte for run in runs))
                 for runs in zip(*rounds)]
        figures = [figure for cost in costs for figure in cost]
        figures += [costs[0].cpu_us / other.cpu_us for other in costs[1:]]
        print(f"| {case.name} | {' | '.join(f'{one:.2f}' for one in figures)} |", flush=True)


if __name__ == "__main__":
    main()
