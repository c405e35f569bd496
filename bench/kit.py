#!/usr/bin/env python3
"""Measures a test broker from Python: its start, reset() and close(), and what it writes to disk.

LEVERET names the binary; the default is build/release/bin/leveret.
"""

import argparse
import os
import resource
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/kit"))
from staged_package import stage  # noqa: E402

stage()
import leveret  # noqa: E402

GOALS_MS = {"start": 50, "reset": 5}
QUEUES = [f"queue{number}" for number in range(10)]


class Stopwatch:
    def __init__(self) -> None:
        self.milliseconds: dict[str, list[float]] = defaultdict(list)

    @contextmanager
    def measure(self, name: str) -> Iterator[None]:
        began = time.perf_counter()
        yield
        self.milliseconds[name].append((time.perf_counter() - began) * 1000)


def open_files() -> set[str]:
    """Returns the regular files that this thread's child processes have open."""
    children = Path("/proc/thread-self/children").read_text().split()
    links = [link for child in children for link in Path(f"/proc/{child}/fd").iterdir()]
    return {os.readlink(link) for link in links if link.is_file()}


def run_once(watch: Stopwatch, nodes: int) -> set[str]:
    """Resets ten queues with 100 messages in all. Returns the files that the broker had open."""
    with watch.measure("start"):
        mq = leveret.test(nodes=nodes)
    mq.define({"queues": [{"vhost": "/", "name": name, "durable": True} for name in QUEUES]})
    for queue in QUEUES * 10:
        mq.publish("", queue, b"x" * 1024)
    files = open_files()
    with watch.measure("reset"):
        mq.reset()
    with watch.measure("close"):
        mq.close()
    return files


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--nodes", type=int, default=1)
    options = parser.parse_args()
    watch = Stopwatch()
    blocks = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
    files = {file for _ in range(options.rounds) for file in run_once(watch, options.nodes)}
    blocks = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock - blocks
    for name, times in watch.milliseconds.items():
        median = statistics.median(times)
        goal = GOALS_MS.get(name) if options.nodes == 1 else None
        verdict = f"  goal {goal} ms: {'met' if median < goal else 'missed'}" if goal else ""
        print(f"{name:6} median {median:7.1f} ms  maximum {max(times):7.1f} ms{verdict}")
    print(f"written to disk: {blocks * 512} bytes; open files: {', '.join(files) or 'none'}")


if __name__ == "__main__":
    main()
