"""Runs a broker under callgrind, and counts what it does between two moments."""

import collections
import contextlib
import re
import socket
import tempfile
from pathlib import Path

from leveret_broker import Broker

ALLOCATORS = {"malloc", "calloc", "realloc", "aligned_alloc", "memalign", "posix_memalign"}
FUNCTION_OR_CALL = re.compile(r"^(?:fn=(.*)|cfn=(\w+).*\ncalls=(\d+))", re.M)
ALIGNED = re.compile("^(aligned_alloc|(posix_|_mid_)?memalign)")
# Reading the clock needs a system call only under valgrind.
CLOCKS = {"clock_gettime", "gettimeofday", "time"}


def counts_in(profile):
    """Returns the counts of one of callgrind's files."""
    events = re.search(r"^events: (.*)", profile, re.M)[1].split()
    totals = dict(zip(events, map(int, re.search(r"^totals: (.*)", profile, re.M)[1].split())))
    calls, caller = collections.Counter(), None
    for function, callee, count in FUNCTION_OR_CALL.findall(profile):
        caller = function or caller
        # The C library's aligned allocators call malloc.
        if callee and not (callee == "malloc" and ALIGNED.search(caller)):
            calls[callee] += int(count)
    return collections.Counter({
        "instructions": totals.get("Ir", 0),
        "allocations": sum(calls[name] for name in ALLOCATORS),
        "system calls": totals.get("sysCount", 0) - sum(calls[name] for name in CLOCKS)})


class CountedBroker(Broker):
    def __init__(self, binary, directory):
        # Callgrind writes a file whenever a client connects, which gives take_counts() its moment.
        super().__init__(
            data_dir=directory / "data",
            settings=["io_threads=0", "mqtt.listeners.tcp.1=127.0.0.1:0"],
            prefix=["valgrind", "--quiet", "--tool=callgrind", "--collect-systime=yes",
                    "--compress-strings=no", "--dump-before=accept4", "--vgdb=no",
                    f"--callgrind-out-file={directory}/profile"])
        self.binary = binary
        self.directory = directory

    def take_counts(self):
        """Returns the counts of all threads since the last call."""
        with socket.create_connection(("127.0.0.1", self.port)) as client:
            client.sendall(b"AMQP\0\0\x09\1")
            client.recv(1)
        counts = collections.Counter()
        for file in self.directory.glob("profile.*"):
            counts.update(counts_in(file.read_text()))
            file.unlink()
        return counts


@contextlib.contextmanager
def counted_broker(binary):
    with tempfile.TemporaryDirectory(prefix="leveret-cost-") as directory:
        broker = CountedBroker(binary, Path(directory))
        try:
            yield broker.start()
        finally:
            if broker.is_running():
                broker.kill()
