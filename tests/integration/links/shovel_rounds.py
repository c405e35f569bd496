"""Kills either broker and cuts the link while a shovel moves a full queue.

    LEVERET=BINARY python3 shovel_rounds.py [--messages N] [--faults N] [--seed N]

No message may be lost, first deliveries must keep their order, and the shovel's broker must not
grow while the destination is down. An even seed runs the shovel at the source, an odd one at the
destination.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import leveret_broker
from cluster_nodes import PortHolder
from drain_rounds import fill, read_all
from peer_relay import PeerRelay
from polling import await_true
from raw_amqp import RawConnection

GROWTH_MAX_KB = 64 * 1024
FAULTS = ("kill the source", "kill the destination", "cut the link")


def count_of(address, queue):
    connection = RawConnection(address)
    count = connection.message_count(queue)
    connection.close()
    return count


def anonymous_kb(broker):
    lines = Path(f"/proc/{broker.process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon:"))


def ctl(broker, *words):
    return subprocess.run(
        [leveret_broker.LEVERET, "ctl", "--data-dir", str(broker.data_dir), "-q", *words],
        check=True, capture_output=True, text=True).stdout


def order_faults(numbers, count):
    """Yields what is wrong with the numbers that have arrived."""
    expected = 0
    for number in numbers:
        if number > expected:
            yield f"message {number} came before message {expected}"
        expected = max(expected, number + 1)
    if len(set(numbers)) != count:
        yield f"{count - len(set(numbers))} messages are lost"


class Round:
    def __init__(self, directory, seed):
        self.random = random.Random(seed)
        self.ports = [PortHolder(), PortHolder()]
        self.source, self.destination = (
            leveret_broker.Broker(Path(directory) / name,
                                  [f"listeners.tcp.default=127.0.0.1:{port.number}"],
                                  log_path=Path(directory) / f"{name}.log")
            for name, port in zip(("source", "destination"), self.ports))
        self.pushes = seed % 2 == 0
        self.owner = self.source if self.pushes else self.destination
        self.relay = PeerRelay(self.ports[1 if self.pushes else 0].number)

    def close(self):
        self.relay.close()
        for broker, port in zip((self.source, self.destination), self.ports):
            if broker.is_running():
                broker.kill()
            port.socket.close()

    def start(self, count, prefetch):
        self.source.start()
        self.destination.start()
        fill(self.source.host_port, "in", count, 1024)
        fill(self.destination.host_port, "out", 0, 1024)
        remote = f"amqp://guest:guest@127.0.0.1:{self.relay.port}"
        ctl(self.owner, "set_parameter", "shovel", "s", json.dumps({
            "src-uri": "amqp://" if self.pushes else remote, "src-queue": "in",
            "dest-uri": remote if self.pushes else "amqp://", "dest-queue": "out",
            "src-prefetch-count": prefetch, "reconnect-delay": 0.2}))

    def wait(self, true):
        await_true(true, lambda: self.source.log_text() + self.destination.log_text(), 0.005)

    def strike(self, fault, outage_s):
        """Returns by how many KB the source has grown while the destination was down."""
        if fault == "cut the link":
            self.relay.cut()
            return 0
        victim = self.source if fault == "kill the source" else self.destination
        victim.kill()
        growth = 0
        if victim is self.destination:
            before = anonymous_kb(self.source)
            time.sleep(outage_s)
            growth = anonymous_kb(self.source) - before
        victim.start()
        return growth

    def source_is_empty(self):
        """Unacknowledged messages count too."""
        return ctl(self.source, "list_queues", "--no-table-headers", "messages").strip() == "0"

    def play(self, count, faults, prefetch=1000, outage_s=2.0, say=print):
        """Returns what went wrong, in words."""
        self.start(count, prefetch)
        kinds = [FAULTS[index % len(FAULTS)] for index in range(faults)]
        self.random.shuffle(kinds)
        problems = []
        for kind, due in zip(kinds, sorted(self.random.sample(range(1, count), faults))):
            self.wait(lambda: count_of(self.destination.host_port, "out") >= due)
            say(f"after {due} messages: {kind}")
            growth = self.strike(kind, outage_s)
            if growth > GROWTH_MAX_KB:
                problems.append(f"the source grew by {growth} KB while the destination was down")
        self.wait(self.source_is_empty)
        numbers = [number for number, _ in read_all(self.destination.host_port, "out")]
        say(f"{len(numbers)} arrived, {len(numbers) - len(set(numbers))} of them again")
        return problems + list(order_faults(numbers, count))[:20]


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--messages", type=int, default=200_000)
    parser.add_argument("--faults", type=int, default=12)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    options = parser.parse_args()
    leveret_broker.faulthandler.cancel_dump_traceback_later()
    for seed in (options.seed, options.seed + 1):
        print(f"seed {seed}")
        with tempfile.TemporaryDirectory(prefix="leveret-shovel-") as directory:
            one = Round(directory, seed)
            try:
                problems = one.play(options.messages, options.faults)
            finally:
                one.close()
        if problems:
            sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
