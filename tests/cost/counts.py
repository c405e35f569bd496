#!/usr/bin/python3
"""Counts the instructions, allocations and system calls of a broker for each message.

Without options, it prints the counts beside the recorded ones.
"""

import argparse
import itertools
import json
import platform
import re
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration/helpers"))
from callgrind import counted_broker  # noqa: E402
from leveret_broker import LEVERET  # noqa: E402
from workloads import WORKLOADS  # noqa: E402

RECORD = Path(__file__).with_name("recorded.json")
COUNTS = ("instructions", "allocations", "system calls")
SAMPLES = 7
TOLERANCE = 0.03
# The broker's timers may add so many allocations or system calls to a whole measurement.
SLACK = 20
# They also add up to this work in each second, so a measurement on a busy machine counts more.
TIMER_WORK_PER_SECOND = {"instructions": 45_000, "allocations": 20, "system calls": 45}


def toolchain(binary):
    """Names the processor and the compiler, on which the number of instructions depends."""
    found = re.findall(rb"(GCC|clang)(?:: \([^)\0]*\)| version) (\d+)",
                       Path(binary).read_bytes())
    compilers = sorted({f"{name.decode()} {version.decode()}" for name, version in found})
    return ", ".join([platform.machine(), *compilers])


def samples(binary, name):
    """Yields the counts per message of one measurement after the other, all of the same broker."""
    play, rounds = WORKLOADS[name]
    with counted_broker(binary) as broker:
        steps = play(broker)
        # The first rounds fill the broker's pools and caches.
        sum(itertools.islice(steps, rounds))
        broker.take_counts()
        overheads = [broker.take_counts() for _ in range(3)]
        overhead = {count: min(one[count] for one in overheads) for count in COUNTS}
        for _ in range(SAMPLES):
            start = time.monotonic()
            messages = sum(itertools.islice(steps, rounds))
            counts = broker.take_counts()
            yield {"messages": messages, "seconds": time.monotonic() - start,
                   **{one: max(0, counts[one] - overhead[one]) / messages for one in COUNTS}}


def measure(binary, name):
    taken = list(samples(binary, name))
    return {count: round(statistics.median(one[count] for one in taken), digits)
            for count, digits in zip(COUNTS, (None, 4, 4))}


def limit(count, recorded, measurement):
    timer_work = SLACK + TIMER_WORK_PER_SECOND[count] * measurement["seconds"]
    return recorded[count] * (1 + TOLERANCE) + timer_work / measurement["messages"]


def excess(measurements, recorded):
    """Returns the lowest value of each recorded count that no measurement has within its limit.

    The broker's timers add work to some measurements, so one that is within the limit suffices.
    """
    lowest = dict.fromkeys(recorded, float("inf"))
    for one in measurements:
        lowest = {count: min(value, one[count]) for count, value in lowest.items()
                  if one[count] > limit(count, recorded, one)}
        if not lowest:
            break
    return lowest


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="WORKLOAD", help=", ".join(WORKLOADS))
    parser.add_argument("--leveret", default=LEVERET, metavar="PATH", help="the broker to count")
    purpose = parser.add_mutually_exclusive_group()
    purpose.add_argument("--against", metavar="PATH", help="compares with another build instead")
    purpose.add_argument("--record", metavar="REASON", help="records the counts with this reason")
    options = parser.parse_args()
    if unknown := set(options.names) - set(WORKLOADS):
        parser.error(f"there is no workload {', '.join(sorted(unknown))}")
    if options.record is not None and not options.record.strip():
        parser.error("--record needs a reason")
    record = json.loads(RECORD.read_text())
    for name in options.names or WORKLOADS:
        now = measure(options.leveret, name)
        before = measure(options.against, name) if options.against else record.get(name, now)
        print(f"{name:20}", *(f"{now[count]:>6} {count} ({before[count]})" for count in COUNTS),
              sep="  ", flush=True)
        if options.record:
            record[name] = {**now, "toolchain": toolchain(options.leveret),
                            "reason": options.record}
            RECORD.write_text(json.dumps(record, indent=2) + "\n")


if __name__ == "__main__":
    main()
