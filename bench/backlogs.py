"""The rows of `bench/compare --backlog`: publishers fill durable queues, and consumers drain them.

Each run has a new broker. A phase lasts until the broker has stopped writing, so the work that it
defers counts too.
"""

import statistics
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

# A broker that writes less than so much in so many seconds has finished.
QUIET_BYTES = 1 << 20
QUIET_S = 3

# Runs `leveret bench` with these options against a broker, and returns its report.
Load = Callable[[Any, tuple[str, ...]], dict[str, Any]]


class Case(NamedTuple):
    name: str
    size: int
    unconfirmed: int
    queues: int = 1


CASES = (
    Case("one queue, 1 KB", 1024, 1000),
    Case("one queue, 16 KB", 16384, 100),
    Case("100 queues, 1 KB", 1024, 100, queues=100),
)
MORE_CASES = (Case("one queue, 200 B", 200, 1000),)

Figures = dict[str, float]


class Failed(Exception):
    pass


def cpu_s(pids: list[int]) -> float:
    """Returns the processor time of all threads, including those that have ended."""
    # This is clock_getcpuclockid(3), which Python lacks.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def disk_bytes(pids: list[int]) -> int:
    return sum(int(Path(f"/proc/{pid}/io").read_text().split("\nwrite_bytes:")[1].split()[0])
               for pid in pids)


def await_quiet(pids: list[int]) -> None:
    written = [disk_bytes(pids)]
    while len(written) <= QUIET_S or written[-1] - written[-1 - QUIET_S] >= QUIET_BYTES:
        time.sleep(1)
        written.append(disk_bytes(pids))


def measure(load: Load, peer: Any, case: Case, backlog_bytes: int) -> Figures:
    count = backlog_bytes // case.size // case.queues * case.queues
    queues, pids = str(case.queues), peer.pids()

    def phase(outcome: str, *options: str) -> tuple[dict[str, Any], float]:
        before = cpu_s(pids)
        report = load(peer, (*options, "--size", str(case.size), "--queues", queues,
                             "--messages", str(count)))
        if report["exit_code"] or report[outcome] != count:
            raise Failed(report["errors"] or f"{report[outcome]} of {count} {outcome}")
        await_quiet(pids)
        return report, (cpu_s(pids) - before) * 1e6 / count

    before = disk_bytes(pids)
    fill, fill_us = phase("confirmed", "--producers", queues, "--consumers", "0", "--persistent",
                          "--confirm", str(case.unconfirmed), "--keep")
    written = (disk_bytes(pids) - before) / len(pids)
    drain, drain_us = phase("consumed", "--producers", "0", "--consumers", queues, "--declare",
                            "none", "--prefetch", "1000", "--ack", "100", "--drain")
    return {
        "fill: CPU µs": fill_us,
        "fill: k msg/s": fill["publish_rate"] / 1000,
        "drain: CPU µs": drain_us,
        "drain: k msg/s": drain["consume_rate"] / 1000,
        "bytes written per byte": written / (count * case.size),
        "longest confirm, ms": fill["confirm_us"]["max"] / 1000,
        "steal, %": max(fill["steal_percent"], drain["steal_percent"]),
    }


def run(load: Load, peer: Any, case: Case, backlog_bytes: int) -> Figures | None:
    """Returns None if the broker fails."""
    peer.start()
    try:
        figures = measure(load, peer, case, backlog_bytes)
    except Failed as failure:
        print(f"  {peer.name}: {failure}", file=sys.stderr)
        return None
    finally:
        peer.stop()
    print(f"  {peer.name:10}", "; ".join(f"{name} {brief(one)}" for name, one in figures.items()),
          file=sys.stderr)
    return figures


def brief(value: float) -> str:
    return f"{float(f'{value:.3g}'):,g}"


def with_spread(values: list[float]) -> str:
    if not values:
        return ""
    return f"{brief(statistics.median(values))} ({brief(min(values))} to {brief(max(values))})"


def table(results: dict[str, dict[str, list[Figures | None]]]) -> Iterator[str]:
    """`results` has the rounds by case and broker. The first broker is compared with the others."""
    first, *others = names = list(next(iter(results.values())))
    head = [*names, *(f"{first} / {other}" for other in others)]
    yield f"| case | | {' | '.join(head)} |"
    yield "|---|---" + "|---:" * len(head) + "|"
    for case, rounds in results.items():
        for figure in next((one for name in names for one in rounds[name] if one), {}):
            cells = [with_spread([one[figure] for one in rounds[name] if one]) or "failed"
                     for name in names]
            cells += [with_spread([mine[figure] / theirs[figure]
                                   for mine, theirs in zip(rounds[first], rounds[other])
                                   if mine and theirs and theirs[figure]]) for other in others]
            yield f"| {case} | {figure} | {' | '.join(cells)} |"
