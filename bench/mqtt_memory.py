#!/usr/bin/python3
"""Measures the memory of MQTT subscribers and retained topics, and checks that they fit in 512 MiB.

Each subscriber has a QoS 1 subscription to the topics of its device. Nine of ten topics are then
updated without a pause, while the tenth keeps its first value. The exit code is 1 after a refusal,
a memory alarm or a lost update. As root, the broker runs in a memory cgroup.
"""

import argparse
import contextlib
import pathlib
import resource
import select
import sys
import tempfile
import time
from collections.abc import Sequence

from measuring import anonymous_kib
from memory_cgroup import Cgroup

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/integration/helpers"))
from leveret_broker import Broker  # noqa: E402
from mqtt_devices import read_retained  # noqa: E402
from mqtt_wire import PUBACK, Connection, Message, acknowledgement  # noqa: E402

MIB = 1 << 20
BATCH = 500
STALL_S = 60
# The broker returns free memory to the system within this time.
SETTLE_S = 2


class Devices:
    def __init__(self, port: int, count: int) -> None:
        self.port, self.count = port, count
        self.publisher = self._connect("publisher", True)
        self.subscribers: dict[int, Connection] = {}
        self.poll = select.epoll()
        self.retained: dict[str, str] = {}
        self.updates = 0

    def _connect(self, client_id: str, clean: bool) -> Connection:
        client = Connection(self.port)
        if code := client.connect(client_id, clean)[1]:
            raise ConnectionError(f"{client_id} is refused with the code {code}")
        return client

    def subscribe(self, clean: bool) -> None:
        for number in range(self.count):
            client = self._connect(f"device{number}", clean)
            client.subscribe({f"home/{number}/+": 1})
            self.subscribers[client.socket.fileno()] = client
            self.poll.register(client.socket, select.EPOLLIN)

    def update(self, topics: Sequence[int]) -> None:
        """Retains a new value for each topic, and waits for its PUBACK and its delivery."""
        packets = []
        for at, number in enumerate(topics):
            self.updates += 1
            topic = f"home/{number % self.count}/sensor{number // self.count}"
            self.retained[topic] = f"{self.updates:064}"
            packets.append(self.publisher.publish_bytes(
                Message(topic, self.retained[topic], qos=1, retain=True, packet_id=at + 1)))
        self.publisher.send(b"".join(packets))
        missing = len(topics)
        while missing > 0:
            events = self.poll.poll(STALL_S)
            if not events:
                raise ConnectionError(f"{missing} updates were not delivered")
            for descriptor, _ in events:
                client = self.subscribers[descriptor]
                client.receive()
                while packet := client.take_packet():
                    client.send(acknowledgement(PUBACK, client.message_of(packet).packet_id))
                    missing -= 1
        for _ in topics:
            self.publisher.expect(PUBACK)


def settled_kib(broker: Broker) -> int:
    time.sleep(SETTLE_S)
    return int(anonymous_kib(broker))


def play(broker: Broker, options: argparse.Namespace) -> list[str]:
    """Prints the figures, and returns the checks that have failed."""
    devices = Devices(broker.ports["mqtt"], options.subscribers)
    idle = settled_kib(broker)
    devices.subscribe(not options.persistent)
    subscribed = settled_kib(broker)
    print(f"{options.subscribers:,} subscribers: {subscribed / 1024:.0f} MiB, "
          f"{(subscribed - idle) / options.subscribers:.1f} KiB each", flush=True)
    for first in range(0, options.topics, BATCH):
        devices.update(range(first, min(first + BATCH, options.topics)))
    peak = settled_kib(broker)
    print(f"{options.topics:,} retained topics: {peak / 1024:.0f} MiB, "
          f"{(peak - subscribed) / options.topics:.2f} KiB each", flush=True)
    busy = [number for number in range(options.topics) if number % 10]
    first, end = 0, time.monotonic() + options.seconds
    while time.monotonic() < end:
        devices.update(busy[first:first + BATCH])
        first = first + BATCH if first + BATCH < len(busy) else 0
        peak = max(peak, anonymous_kib(broker))
    print(f"{devices.updates - options.topics:,} updates: at most {peak / 1024:.0f} MiB, "
          f"{settled_kib(broker) / 1024:.0f} MiB afterwards", flush=True)
    checks = {
        "the retained messages differ from the last updates":
        read_retained(devices.port, "home/#", options.topics) != devices.retained,
        "there was a memory alarm": "memory alarm set" in broker.log_text(),
        "the memory exceeded the limit": peak * 1024 > options.memory * MIB}
    return [name for name, has_failed in checks.items() if has_failed]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leveret", default="build/release/bin/leveret")
    parser.add_argument("--set", action="append", default=[], help="a setting for Leveret")
    parser.add_argument("--subscribers", type=int, default=10_000)
    parser.add_argument("--persistent", action="store_true", help="use persistent sessions")
    parser.add_argument("--topics", type=int, default=100_000)
    parser.add_argument("--seconds", type=float, default=45, help="the duration of the updates")
    parser.add_argument("--memory", type=int, default=512, help="the limit in MiB")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cgroup = Cgroup(options.memory * MIB)
        stack.callback(cgroup.remove)
        broker = Broker(folder / "data", [
            "mqtt.listeners.tcp.1=127.0.0.1:0", "log.connection.level=warning",
            f"total_memory_available_override_value={options.memory * MIB}", *options.set],
            prefix=cgroup.prefix())
        broker.binary = options.leveret
        stack.callback(broker.start().kill)
        try:
            failures = play(broker, options)
        except OSError as error:
            failures = [str(error), *broker.log_text().splitlines()[-3:]]
        failures += ["the kernel killed the broker"] * cgroup.oom_kills()
    limit = f"{options.memory} MiB{'' if cgroup.path else ' (without a cgroup)'}"
    print(f"it {'does not fit' if failures else 'fits'} in {limit}", *failures, sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
