#!/usr/bin/python3
"""Measures the CPU time that Leveret, Mosquitto and RabbitMQ take for one MQTT delivery.

One publisher sends 64 bytes per message with MQTT 3.1.1, and stays at most a window ahead of the
subscribers, so that no broker drops anything. All sessions are clean. The brokers take turns, and
a row has the medians. The goals are less than Mosquitto's time, and a tenth of RabbitMQ's.
"""

import argparse
import contextlib
import pathlib
import resource
import select
import shutil
import socket
import statistics
import sys
import time
from typing import NamedTuple

import peers
from churn import cpu_ns

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/integration/helpers"))
from mqtt_wire import Connection, Message  # noqa: E402

TOPIC = "bench/sensor"
PAYLOAD = b"x" * 64
# Every broker may have this many QoS 1 messages in flight to a subscriber.
IN_FLIGHT = 100
PUBACK_HEAD = b"\x40\2"
STALL_S = 30
WARM_UP_S = 0.3
GOALS = {"mosquitto": 1.0, "rabbitmq": 0.1}


class Row(NamedTuple):
    name: str
    qos: int
    subscribers: int
    window: int


ROWS = (Row("QoS 0", 0, 1, 100), Row("QoS 1", 1, 1, 100),
        Row("fan-out, QoS 0", 0, 1000, 10), Row("fan-out, QoS 1", 1, 1000, 10))


class MqttRabbitMq(peers.RabbitMq):  # type: ignore[misc]  # peers has no annotations.
    def __init__(self, server: str, mqtt_port: int) -> None:
        super().__init__(server=server)
        self.mqtt_port = mqtt_port

    def command(self) -> tuple[list[str], dict[str, str]]:
        command, environment = super().command()
        (self.folder / "plugins").write_text("[rabbitmq_mqtt].\n")
        with open(self.folder / "rabbitmq.conf", "a") as file:
            file.write(f"mqtt.listeners.tcp.1 = 127.0.0.1:{self.mqtt_port}\n"
                       f"mqtt.prefetch = {IN_FLIGHT}\n")
        return command, environment


class Mosquitto(peers.OwnBroker):  # type: ignore[misc]  # peers has no annotations.
    def __init__(self, binary: str, mqtt_port: int) -> None:
        super().__init__("mosquitto", tls=False)
        self.binary, self.mqtt_port = binary, mqtt_port

    def command(self) -> tuple[list[str], dict[str, str]]:
        file = self.folder / "mosquitto.conf"
        file.write_text(f"listener {self.mqtt_port} 127.0.0.1\nallow_anonymous true\n"
                        f"max_inflight_messages {IN_FLIGHT}\nset_tcp_nodelay true\n")
        return [self.binary, "-c", str(file)], {}

    def await_first_answer(self, begin: float) -> None:
        await_listener(self.mqtt_port)


def await_listener(port: int) -> None:
    give_up = time.monotonic() + peers.START_TIMEOUT_S
    while time.monotonic() < give_up:
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection(("127.0.0.1", port)).close()
        time.sleep(0.05)
    sys.exit(f"nothing listens on port {port}")


class Load:
    """The clients of one row at one broker. All deliveries have the same size."""

    def __init__(self, port: int, row: Row) -> None:
        self.row = row
        self.clients = {}
        self.poll = select.epoll()
        for number in range(row.subscribers + 1):
            client = Connection(port)
            client.connect(f"{row.name} {number}")
            if number < row.subscribers:
                client.subscribe({TOPIC: row.qos})
            self.clients[client.socket.fileno()] = client
            self.poll.register(client.socket, select.EPOLLIN)
        self.publisher = client
        self.packets = [client.publish_bytes(Message(TOPIC, PAYLOAD, row.qos, packet_id=number + 1))
                        for number in range(row.window)]

    def close(self) -> None:
        self.poll.close()
        for client in self.clients.values():
            client.close()

    def run(self, seconds: float) -> int:
        """Publishes for this time, and returns the number of deliveries when all have come."""
        row, end = self.row, time.monotonic() + seconds
        sent = deliveries = ack_bytes = 0
        while True:
            completed = deliveries // row.subscribers
            if row.qos:
                completed = min(completed, ack_bytes // (len(PUBACK_HEAD) + 2))
            if time.monotonic() < end:
                numbers = range(sent, completed + row.window)
                self.publisher.send(b"".join(self.packets[one % row.window] for one in numbers))
                sent += len(numbers)
            elif completed == sent:
                return deliveries
            events = self.poll.poll(STALL_S)
            if not events:
                sys.exit(f"{row.name}: {deliveries} of {sent * row.subscribers} deliveries came")
            for descriptor, _ in events:
                client = self.clients[descriptor]
                client.receive()
                if client is self.publisher:
                    ack_bytes += len(client.input)
                    client.input = b""
                else:
                    deliveries += self._take_deliveries(client)

    def _take_deliveries(self, client: Connection) -> int:
        size, data = len(self.packets[0]), client.input
        count: int = len(data) // size
        client.input = data[count * size:]
        if count and data[count * size - len(PAYLOAD):count * size] != PAYLOAD:
            sys.exit(f"{self.row.name}: a subscriber got {data[:200]!r}")
        if self.row.qos:
            client.send(b"".join(PUBACK_HEAD + data[at:at + 2]
                                 for at in range(size - len(PAYLOAD) - 2, count * size, size)))
        return count


def measure(brokers: dict[int, peers.OwnBroker], row: Row, rounds: int,
            seconds: float) -> dict[str, float]:
    """Returns the microseconds per delivery of each broker. The keys of `brokers` are ports."""
    times: dict[str, list[float]] = {broker.name: [] for broker in brokers.values()}
    with contextlib.ExitStack() as stack:
        loads = {port: stack.enter_context(contextlib.closing(Load(port, row))) for port in brokers}
        for load in loads.values():
            load.run(WARM_UP_S)
        for _ in range(rounds):
            for port, broker in brokers.items():
                before = cpu_ns(broker.pid)
                deliveries = loads[port].run(seconds)
                times[broker.name].append((cpu_ns(broker.pid) - before) / 1000 / deliveries)
    return {name: statistics.median(values) for name, values in times.items()}


def make_brokers(options: argparse.Namespace) -> dict[int, peers.OwnBroker]:
    port = peers.free_port()
    brokers = {port: peers.Leveret(options.leveret, [
        f"mqtt.listeners.tcp.1=127.0.0.1:{port}", f"mqtt.prefetch={IN_FLIGHT}", *options.set])}
    if mosquitto := shutil.which("mosquitto") or shutil.which("/usr/sbin/mosquitto"):
        port = peers.free_port()
        brokers[port] = Mosquitto(mosquitto, port)
    else:
        print("Mosquitto is not installed, so it is not measured")
    if options.rabbitmq:
        server = peers.rabbitmq_server_in(options.rabbitmq)
        if not server:
            sys.exit(f"there is no RabbitMQ at {options.rabbitmq}")
        port = peers.free_port()
        brokers[port] = MqttRabbitMq(server, port)
    return brokers


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leveret", default="build/release/bin/leveret")
    parser.add_argument("--set", action="append", default=[], help="a setting for Leveret")
    parser.add_argument("--rabbitmq", help="a conda prefix or a script")
    parser.add_argument("--only", default="", help="measure the rows whose name has this text")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1, help="the length of a round")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    brokers = make_brokers(options)
    with contextlib.ExitStack() as stack:
        for port, broker in brokers.items():
            stack.callback(broker.stop)
            broker.start()
            await_listener(port)
        for row in (row for row in ROWS if options.only in row.name):
            times = measure(brokers, row, options.rounds, options.seconds)
            cells = [f"{name} {one:6.2f} µs" for name, one in times.items()]
            for name in filter(times.__contains__, GOALS):
                ratio = times["leveret"] / times[name]
                verdict = "met" if ratio < GOALS[name] else "missed"
                cells.append(f"{ratio:.2f} of {name} ({verdict})")
            print(f"{row.name:15}", ", ".join(cells), flush=True)


if __name__ == "__main__":
    main()
