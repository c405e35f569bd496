#!/usr/bin/python3
"""Measures a shovel between two Leveret brokers beside one between two RabbitMQ brokers.

The source's queue is filled with persistent messages first. The shovel runs at the source, with
its defaults: on-confirm and a prefetch of 1000. Time counts from the first message at the
destination to the last. The goal is five times RabbitMQ's rate.
"""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import statistics
import sys
import time
import urllib.request
from collections.abc import Callable

import peers

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/integration/helpers"))
from raw_amqp import RawConnection, publish_bytes  # noqa: E402

GOAL = 5
BATCH = 1000


class ShovellingRabbitMq(peers.RabbitMq):  # type: ignore[misc]  # peers has no annotations.
    def __init__(self, server: str, http_port: int) -> None:
        super().__init__(server=server)
        self.http_port = http_port

    def command(self) -> tuple[list[str], dict[str, str]]:
        command, environment = super().command()
        (self.folder / "plugins").write_text("[rabbitmq_shovel,rabbitmq_management].\n")
        with open(self.folder / "rabbitmq.conf", "a") as file:
            file.write(f"management.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {self.http_port}\n"
                       "management_agent.disable_metrics_collector = true\n")
        return command, environment


def fill(port: int, count: int, size: int) -> None:
    connection = RawConnection(f"127.0.0.1:{port}")
    connection.declare_queue("in")
    message = publish_bytes("", "in", b"x" * size)
    for begin in range(0, count, BATCH):
        connection.send(message * min(BATCH, count - begin))
    while connection.message_count("in") < count:
        time.sleep(0.1)
    connection.close()


def put_shovel(http_port: int, destination_port: int) -> None:
    value = {"src-uri": "amqp://", "src-queue": "in", "dest-queue": "out",
             "dest-uri": f"amqp://guest:guest@127.0.0.1:{destination_port}"}
    request = urllib.request.Request(
        f"http://127.0.0.1:{http_port}/api/parameters/shovel/%2F/bench",
        json.dumps({"value": value}).encode(),
        {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode(),
         "Content-Type": "application/json"}, method="PUT")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()


def cpu_s(brokers: list[peers.OwnBroker]) -> float:
    stats = [pathlib.Path(f"/proc/{one.pid}/stat").read_text() for one in brokers]
    ticks = sum(int(field) for stat in stats for field in stat.rpartition(")")[2].split()[11:13])
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(make: Callable[[int], peers.OwnBroker], count: int, size: int) -> tuple[float, float]:
    """Returns messages per second, and the CPU microseconds of both brokers per message."""
    http_port = peers.free_port()
    brokers = [make(http_port), make(peers.free_port())]
    with contextlib.ExitStack() as stack:
        for broker in brokers:
            broker.start()
            stack.callback(broker.stop)
        fill(brokers[0].port, count, size)
        watcher = RawConnection(f"127.0.0.1:{brokers[1].port}")
        watcher.declare_queue("out")
        cpu_before = cpu_s(brokers)
        put_shovel(http_port, brokers[1].port)
        while (first := watcher.message_count("out")) == 0:
            time.sleep(0.001)
        began = time.monotonic()
        while watcher.message_count("out") < count:
            time.sleep(0.01)
        seconds = time.monotonic() - began
        cpu_us = (cpu_s(brokers) - cpu_before) * 1e6 / count
    return (count - first) / seconds, cpu_us


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leveret", default="build/release/bin/leveret")
    parser.add_argument("--rabbitmq", default=peers.RABBITMQ, help="a conda prefix or a script")
    parser.add_argument("--messages", type=int, default=200_000)
    parser.add_argument("--bytes", type=int, default=1024)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    makers: dict[str, Callable[[int], peers.OwnBroker]] = {
        "leveret": lambda port: peers.Leveret(
            options.leveret, ["management.tcp.ip=127.0.0.1", f"management.tcp.port={port}"])}
    if server := peers.rabbitmq_server_in(options.rabbitmq):
        makers["rabbitmq"] = lambda port: ShovellingRabbitMq(server, port)
    else:
        print(f"there is no RabbitMQ at {options.rabbitmq}, so only Leveret is measured")
    rates: dict[str, list[float]] = {name: [] for name in makers}
    for _ in range(options.rounds):
        for name, make in makers.items():
            rate, cpu_us = measure(make, options.messages, options.bytes)
            rates[name].append(rate)
            print(f"{name:9} {rate:9,.0f} messages per second, {cpu_us:6.1f} µs of CPU each")
    if server:
        ratio = statistics.median(rates["leveret"]) / statistics.median(rates["rabbitmq"])
        print(f"ratio of the medians: {ratio:.1f} (the goal is {GOAL})")


if __name__ == "__main__":
    main()
