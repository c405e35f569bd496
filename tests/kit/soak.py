"""Repeats the tests of examples/shop while other processes keep every processor core busy.

It fails if any run fails, or if the median time of a test, start and end of its broker included,
is above one second. A failover may take five.
"""

import argparse
import multiprocessing
import os
import statistics
import sys
from collections import Counter, defaultdict

import pytest

from staged_package import EXAMPLE, stage


class Repetition:
    """A pytest plugin that repeats each test and adds up the phases of each run."""

    def __init__(self, times):
        self.times = times
        self.seconds = defaultdict(Counter)

    def pytest_generate_tests(self, metafunc):
        metafunc.fixturenames.append("repetition")
        metafunc.parametrize("repetition", range(self.times))

    def pytest_runtest_logreport(self, report):
        name, _, repetition = report.nodeid.split("::")[1].partition("[")
        self.seconds[name][repetition] += report.duration


def spin(parent):
    while os.getppid() == parent:
        pass


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--times", type=int, default=200)
    parser.add_argument("--busy", type=int, default=os.cpu_count(), help="processes that spin")
    options, for_pytest = parser.parse_known_args()
    for _ in range(options.busy):
        multiprocessing.Process(target=spin, args=(os.getpid(),), daemon=True).start()
    stage()
    repetition = Repetition(options.times)
    status = pytest.main(["-q", "-p", "no:cacheprovider", str(EXAMPLE), *for_pytest], [repetition])
    for name, runs in repetition.seconds.items():
        median = statistics.median(runs.values())
        slow = median > (5 if "failover" in name else 1)
        print(f"{name:56} median {median:5.2f} s, maximum {max(runs.values()):5.2f} s"
              f"{': too slow' if slow else ''}")
        status = status or int(slow)
    return status


if __name__ == "__main__":
    sys.exit(main())
