#!/usr/bin/env python3
"""Does the broker's processor time grow faster than its work?

Each case runs at a usual size and at ten times that size, each time on a new broker. A row has the
broker's processor time at both sizes, their ratio, and the ratio of the work. The work grows
tenfold, except in rows that repeat the same requests beside ten times as many other objects.
"""

import argparse
import base64
import contextlib
import itertools
import json
import os
import random
import re
import resource
import signal
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from fairness import ROOT, wire  # This import puts the tests' clients on the path.

import mqtt_wire
import raw_stomp
import sqs_wire
from amqp_wire import publish_frames
from backlogs import cpu_s
from fairness.client import Reader
from fairness.preparing import await_messages
from fairness.stage import Options, Stage
from raw_amqp import method, publish_bytes

FACTOR = 10
# The broker has finished when it uses less than this share of a processor for this long.
QUIET_SHARE = 0.02
QUIET_S = 0.04
QUIET_WAITS_MAX = 100
MEMORY_MIB = 4096
CASE_TIMEOUT_S = 120
SETTINGS = ["mqtt.listeners.tcp.1=127.0.0.1:0", "stomp.listeners.tcp.1=127.0.0.1:0",
            "sqs.tcp.ip=127.0.0.1", "sqs.tcp.port=0", "log.connection.level=warning"]

T = TypeVar("T")


class Cost(NamedTuple):
    cpu_s: float
    work: int


class Run:
    """One case at one size, with its broker and its random inputs."""

    def __init__(self, stage: Stage, size: int, seed: int, profiles: str | None) -> None:
        self.stage = stage
        self.size = size
        self.random = random.Random(seed)
        self.profiles = profiles
        self.amqp = stage.client()
        self.costs: dict[str, Cost] = {}

    @contextlib.contextmanager
    def timed(self, row: str, work: int | None = None) -> Iterator[None]:
        """Measures the block, and what the broker defers. By default, the work is the size."""
        with self.profiled(row):
            before = self.cpu_when_quiet()
            yield
            self.costs[row] = Cost(self.cpu_when_quiet() - before, work or self.size)

    @contextlib.contextmanager
    def profiled(self, row: str) -> Iterator[None]:
        if not self.profiles:
            yield
            return
        output = Path(f"{self.profiles}.{re.sub(r'[^a-z0-9]+', '-', row.lower())}.data")
        command = ["perf", "record", "-q", "-e", "cpu-clock", "-o", str(output),
                   "-p", str(self.stage.broker.process.pid)]
        with subprocess.Popen(command) as perf:
            try:
                time.sleep(0.5)
                yield
            finally:
                perf.send_signal(signal.SIGINT)

    def cpu_when_quiet(self) -> float:
        pids = [self.stage.broker.process.pid]
        now = cpu_s(pids)
        for _ in range(QUIET_WAITS_MAX):
            time.sleep(QUIET_S)
            before, now = now, cpu_s(pids)
            if now - before < QUIET_S * QUIET_SHARE:
                break
        return now

    def port(self, scheme: str) -> int:
        return int(self.stage.broker.ports[scheme])

    def send(self, frames: Iterable[bytes]) -> None:
        """Sends AMQP frames, and waits until the broker has handled them."""
        self.amqp.send(b"".join(frames))
        self.amqp.sync_past()

    def timed_send(self, row: str, frames: Iterable[bytes], work: int | None = None) -> None:
        data = b"".join(frames)
        with self.timed(row, work):
            self.send([data])

    def body(self) -> bytes:
        return base64.b64encode(self.random.randbytes(self.random.randrange(15, 150)))

    def names(self, count: int | None = None) -> list[str]:
        """Returns different words, in no order."""
        return [f"{number:x}" for number in self.random.sample(range(1 << 40), count or self.size)]

    def shuffled(self, items: Iterable[T]) -> list[T]:
        result = list(items)
        self.random.shuffle(result)
        return result

    def publishes(self, queue: str) -> Iterator[bytes]:
        return (publish_bytes("", queue, self.body()) for _ in range(self.size))

    def fill(self, queue: str, arguments: wire.Table | None = None) -> None:
        self.send([durable_queue(queue, arguments), *self.publishes(queue)])

    def consume(self, queue: str, no_ack: bool = False) -> None:
        """Receives all of the queue's messages. It only counts them, since parsing is slow."""
        left = self.amqp.message_count(queue)
        self.amqp.send(wire.consume(queue, "tag", no_ack))
        marker, data = b"\0\x3c\0\x3c\x03tag", b""  # It begins each basic.deliver.
        while left > 0:
            if not (more := self.amqp.socket.recv(1 << 20)):
                raise ConnectionError(f"the broker has closed the connection after {data[-200:]!r}")
            data = data[1 - len(marker):] + more
            left -= data.count(marker)
        self.send([wire.method("basic.cancel", consumer_tag="tag", nowait=True)])


def durable_queue(name: str, arguments: wire.Table | None = None) -> bytes:
    return wire.declare_queue(name, arguments or {}, wire.DURABLE)


def batches(items: Sequence[T], size: int) -> Iterator[Sequence[T]]:
    return (items[first:first + size] for first in range(0, len(items), size))


# AMQP: messages.

def ack(tag: int) -> bytes:
    return bytes(method(1, 60, 80, tag.to_bytes(8, "big") + b"\0"))


def reject(tag: int, requeue: bool) -> bytes:
    return bytes(method(1, 60, 90, tag.to_bytes(8, "big") + bytes([requeue])))


def acks(run: Run) -> None:
    run.timed_send("publish", [durable_queue("jobs"), *run.publishes("jobs")])
    with run.timed("deliver"):
        run.consume("jobs")
    run.timed_send("in order", map(ack, range(1, run.size + 1)))
    run.fill("jobs")
    run.consume("jobs")
    run.timed_send("in random order", map(ack, run.shuffled(range(run.size + 1, 2 * run.size + 1))))


def requeues(run: Run) -> None:
    run.fill("jobs")
    run.consume("jobs")
    run.timed_send("all at once", [wire.nack_all(requeue=True)])
    run.consume("jobs")
    tags = run.shuffled(range(run.size + 1, 2 * run.size + 1))
    run.timed_send("in random order", (reject(tag, requeue=True) for tag in tags))
    with run.timed("deliver again"):
        run.consume("jobs", no_ack=True)


def gets(run: Run) -> None:
    run.fill("jobs")
    with run.timed("get and ack"):
        for tags in batches(range(1, run.size + 1), 500):
            run.send([wire.get("jobs") * len(tags)])
            run.send(map(ack, run.shuffled(tags)))


def priorities(run: Run) -> None:
    def publish() -> bytes:
        properties = {"delivery_mode": 2, "priority": run.random.randrange(10)}
        return bytes(publish_frames(1, {"routing_key": "jobs"}, properties, run.body()))

    run.send([durable_queue("jobs", {"x-max-priority": 9})])
    run.timed_send("publish", (publish() for _ in range(run.size)))
    with run.timed("deliver and ack"):
        run.consume("jobs")
        run.send(map(ack, range(1, run.size + 1)))


DEAD_LETTERS: wire.Table = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}


def dead_letters(run: Run) -> None:
    run.send([durable_queue("dead"), durable_queue("brief", DEAD_LETTERS)])
    expiring = [wire.publish("", "brief", run.body(), persistent=True,
                             expiration_ms=run.random.randrange(300)) for _ in range(run.size)]
    with run.timed("publish and expire"):
        run.send(expiring)
        await_messages(run.amqp, "dead", run.size)
    run.fill("jobs", DEAD_LETTERS)
    run.consume("jobs")
    tags = run.shuffled(range(1, run.size + 1))
    run.timed_send("reject in random order", (reject(tag, requeue=False) for tag in tags))
    run.send([durable_queue("short", {**DEAD_LETTERS, "x-max-length": run.size // 10})])
    run.timed_send("overflow", run.publishes("short"))


def delays(run: Run) -> None:
    run.send([wire.declare_exchange("later", "x-delayed-message", {"x-delayed-type": "fanout"},
                                    wire.DURABLE), durable_queue("due"), wire.bind("due", "later")])
    delayed = [wire.publish("later", "", run.body(), {"x-delay": run.random.randrange(1, 500)},
                            persistent=True) for _ in range(run.size)]
    with run.timed("publish and release"):
        run.send(delayed)
        await_messages(run.amqp, "due", run.size)


def deduplication(run: Run) -> None:
    run.send([durable_queue("jobs", {"x-message-deduplication": True})])
    ids = run.names()
    run.timed_send("publish", (
        wire.publish("", "jobs", run.body(), {"x-deduplication-header": run.random.choice(ids)},
                     persistent=True) for _ in range(run.size)))
    with run.timed("deliver"):
        run.consume("jobs", no_ack=True)


def transactions(run: Run) -> None:
    def commit(row: str, frames: Iterable[bytes]) -> None:
        data = b"".join(frames)
        with run.timed(row):
            run.amqp.send(data + wire.method("tx.commit"))
            run.amqp.expect(90, 21)

    run.send([durable_queue("jobs"), wire.method("tx.select")])
    commit("commit publishes", run.publishes("jobs"))
    run.consume("jobs")
    shuffled_acks = [ack(tag) for tag in run.shuffled(range(1, run.size + 1))]
    run.timed_send("roll back acks", [*shuffled_acks, wire.method("tx.rollback")])
    commit("commit acks", shuffled_acks)


def purges(run: Run) -> None:
    run.fill("jobs")
    run.timed_send("purge", [wire.purge("jobs")])
    run.fill("jobs")
    run.timed_send("delete", [wire.delete_queue("jobs")])


def streams(run: Run) -> None:
    run.send([durable_queue("log", {"x-queue-type": "stream"})])
    run.timed_send("append", run.publishes("log"))


# AMQP: topology.

ROUTED = 5000
Route = tuple[str, wire.Table]


def topic_route(name: str, kind: int) -> tuple[Route, Route]:
    """Returns the key and the arguments of a binding, and those of a message that matches it."""
    pattern = [f"eu.{name}.*", f"*.{name}.#", f"#.{name}.new", f"eu.{name}.new"][kind]
    return (pattern, {}), (f"eu.{name}.new", {})


def headers_route(name: str, kind: int) -> tuple[Route, Route]:
    headers: wire.Table = {"region": "eu", "customer": name}
    wanted: wire.Table = {"x-match": "any", "customer": name} if kind == 0 else headers
    return ("", wanted), ("", headers)


def routing(exchange: str, route: Callable[[str, int], tuple[Route, Route]], run: Run) -> None:
    queues = run.names(100)
    run.send(wire.declare_queue(queue) for queue in queues)
    routes = [(run.random.choice(queues), *route(name, run.random.randrange(4)))
              for name in run.names()]
    run.timed_send("bind", (wire.bind(queue, exchange, *binding) for queue, binding, _ in routes))
    run.timed_send("route", (
        wire.publish(exchange, key, run.body(), headers or None)
        for _, _, (key, headers) in run.random.choices(routes, k=ROUTED)), ROUTED)
    run.timed_send("unbind", (
        wire.method("queue.unbind", queue=queue, exchange=exchange, routing_key=key,
                    arguments=arguments) for queue, (key, arguments), _ in run.shuffled(routes)))


def queues(run: Run) -> None:
    names = run.names()
    run.timed_send("declare", map(durable_queue, names))
    run.timed_send("consume", (wire.consume(name, name) for name in names))
    run.timed_send("delete", map(wire.delete_queue, run.shuffled(names)))


# The HTTP API and `leveret ctl`.

def definitions_of(run: Run) -> dict[str, list[dict[str, Any]]]:
    """Each queue has two bindings, and ten queues share an exchange and a policy."""
    names, exchanges = run.names(), run.names(run.size // 10)
    common = {"vhost": "/", "durable": True, "auto_delete": False, "arguments": {}}
    return {
        "queues": [{**common, "name": name} for name in names],
        "exchanges": [{**common, "name": name, "type": "topic"} for name in exchanges],
        "policies": [{"vhost": "/", "name": name, "pattern": f"^{name}", "apply-to": "queues",
                      "definition": {"max-length": 1000}} for name in names[::10]],
        "bindings": [{"vhost": "/", "source": source, "destination": name, "arguments": {},
                      "destination_type": "queue", "routing_key": f"{name}.*"}
                     for name in names for source in run.random.sample(exchanges, 2)]}


def http(run: Run) -> None:
    definitions = definitions_of(run)
    with run.timed("import"):
        run.stage.http("POST", "/api/definitions", definitions)
    for row, path in {"export": "definitions", "list queues": "queues",
                      "list bindings": "bindings", "list exchanges": "exchanges",
                      "sort queues": "queues?page=1&page_size=100&sort=messages"}.items():
        with run.timed(row):
            run.stage.http("GET", f"/api/{path}")
    with run.timed("metrics of each queue"):
        run.stage.http("GET", "/metrics/per-object", port="prometheus")
    requests = 50
    for row, kind, path in [("one queue", "queues", ""),
                            ("one queue's bindings", "queues", "/bindings"),
                            ("one exchange's bindings", "exchanges", "/bindings/source")]:
        with run.timed(row, requests):
            for one in run.random.choices(definitions[kind], k=requests):
                run.stage.http("GET", f"/api/{kind}/%2F/{one['name']}{path}")


def ctl(run: Run) -> None:
    file = run.stage.folder / "definitions.json"
    file.write_text(json.dumps(definitions_of(run)))
    for words in (["import_definitions", str(file)], ["export_definitions", str(file)],
                  ["list_queues", "name", "messages", "policy"], ["list_bindings"]):
        with run.timed(words[0]):
            run.stage.ctl(*words)


# SQS.

def sqs(is_fifo: bool, run: Run) -> None:
    client = sqs_wire.Client(run.port("sqs"), None)
    queue = "jobs.fifo" if is_fifo else "jobs"
    client.ask("CreateQueue", QueueName=queue, Attributes={"FifoQueue": "true"} if is_fifo else {})

    def in_batches(action: str, entries: list[dict[str, Any]]) -> None:
        for batch in batches(entries, 10):
            answer = client.ask(action, QueueUrl=queue, Entries=[
                {"Id": str(number), **entry} for number, entry in enumerate(batch)])
            assert not answer.get("Failed"), answer

    def send() -> None:
        # A group has one batch, so that all messages can be in flight at once.
        names = run.names()
        in_batches("SendMessageBatch", [
            {"MessageBody": run.body().decode(), **({
                "MessageGroupId": names[number // 10], "MessageDeduplicationId": name
            } if is_fifo else {})} for number, name in enumerate(names)])

    def receive() -> list[dict[str, Any]]:
        handles: list[dict[str, Any]] = []
        while len(handles) < run.size:
            answer = client.ask("ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10,
                                VisibilityTimeout=600)
            handles += ({"ReceiptHandle": one["ReceiptHandle"]} for one in answer["Messages"])
        return handles

    with run.timed("send"):
        send()
    with run.timed("receive"):
        handles = receive()
    with run.timed("delete in order"):
        in_batches("DeleteMessageBatch", handles)
    send()
    handles = run.shuffled(receive())
    with run.timed("delete in random order"):
        in_batches("DeleteMessageBatch", handles)
    client.socket.close()


# MQTT.

def mqtt_client(run: Run, name: str) -> Any:
    client = mqtt_wire.Connection(run.port("mqtt"))
    client.connect(name)
    return client


def mqtt_publish(run: Run, client: Any, topics: list[str], retain: bool = False) -> None:
    for batch in batches(topics, 500):
        client.send(b"".join(
            client.publish_bytes(mqtt_wire.Message(topic, run.body(), 1, retain, packet_id))
            for packet_id, topic in enumerate(batch, 1)))
        for _ in batch:
            client.expect(mqtt_wire.PUBACK)


def mqtt_wildcards(run: Run) -> None:
    names = run.names()
    publisher = mqtt_client(run, "publisher")
    subscribers = [mqtt_client(run, name) for name in names[:20]]
    forms = ["site/{}/+", "+/{}/#", "site/{}/#"]
    with run.timed("subscribe"):
        for subscriber, own in zip(itertools.cycle(subscribers), batches(names, 10)):
            subscriber.subscribe({run.random.choice(forms).format(name): 0 for name in own})
    Reader(subscribers).start()
    with run.timed("route", ROUTED):
        mqtt_publish(run, publisher,
                     [f"site/{name}/state" for name in run.random.choices(names, k=ROUTED)])
    with run.timed("disconnect"):
        for subscriber in subscribers:
            subscriber.send(mqtt_wire.packet(mqtt_wire.DISCONNECT))
        run.stage.await_total("queues", 0)


def mqtt_retained(run: Run) -> None:
    names = run.names()
    client = mqtt_client(run, "device")
    with run.timed("publish"):
        mqtt_publish(run, client, [f"site/{name}/state" for name in names], retain=True)
    filters = 100
    for row, form in {"subscribe to one": "site/{}/#", "subscribe to one, + first": "+/{}/state"
                      }.items():
        with run.timed(row, filters):
            for name in run.random.sample(names, filters):
                client.subscribe({form.format(name): 0})
                client.expect(mqtt_wire.PUBLISH)
    with run.timed("subscribe to all"):
        client.subscribe({"site/+/state": 0})
        for _ in names:
            client.expect(mqtt_wire.PUBLISH)


# STOMP.

def stomp(run: Run) -> None:
    client = raw_stomp.RawStomp(run.port("stomp"))
    client.login(login="guest", passcode="guest")

    def send_all(row: str, frames: Iterable[bytes]) -> None:
        data = b"".join(frames)
        with run.timed(row):
            client.write(data)
            assert client.ask("SEND", {"destination": "/queue/other"}).command == "RECEIPT"

    headers = {"destination": "/queue/jobs", "persistent": True}
    send_all("send", (raw_stomp.encode("SEND", headers, run.body()) for _ in range(run.size)))
    received, frames = bytearray(), 0
    with run.timed("deliver"):
        client.send("SUBSCRIBE", {"destination": "/queue/jobs", "id": 1,
                                  "ack": "client-individual"})
        while frames < run.size and (data := client.receive()):
            received += data
            frames += data.count(0)
    ids = run.shuffled(re.findall(rb"\nack:(.*)", received))
    send_all("ack in random order", (b"ACK\nid:%s\n\n\0" % one for one in ids))


class Case(NamedTuple):
    size: int
    play: Callable[[Run], None]


CASES = {
    "amqp-acks": Case(20_000, acks),
    "amqp-requeues": Case(10_000, requeues),
    "amqp-gets": Case(5000, gets),
    "amqp-priorities": Case(5000, priorities),
    "amqp-dead-letters": Case(5000, dead_letters),
    "amqp-delays": Case(5000, delays),
    "amqp-deduplication": Case(5000, deduplication),
    "amqp-transactions": Case(10_000, transactions),
    "amqp-purges": Case(10_000, purges),
    "amqp-streams": Case(10_000, streams),
    "amqp-topics": Case(2000, partial(routing, "amq.topic", topic_route)),
    "amqp-headers": Case(2000, partial(routing, "amq.headers", headers_route)),
    "amqp-queues": Case(1000, queues),
    "http": Case(2000, http),
    "ctl": Case(2000, ctl),
    "sqs-standard": Case(2000, partial(sqs, False)),
    "sqs-fifo": Case(2000, partial(sqs, True)),
    "mqtt-wildcards": Case(2000, mqtt_wildcards),
    "mqtt-retained": Case(2000, mqtt_retained),
    "stomp": Case(10_000, stomp),
}


def measure(name: str, binary: str, size: int, seed: int, profiles: str | None) -> dict[str, Cost]:
    with Stage(Options(binary, MEMORY_MIB, CASE_TIMEOUT_S, None, SETTINGS)) as stage:
        stage.start_broker()
        stage.begin()
        run = Run(stage, size, seed, profiles and f"{profiles}/{name}")
        CASES[name].play(run)
        return run.costs


def report(name: str, options: argparse.Namespace) -> None:
    size = round(CASES[name].size * options.scale)
    binaries = {"": options.binary, **({" (against)": options.against} if options.against else {})}
    rows: dict[tuple[str, str], list[tuple[Cost, Cost]]] = defaultdict(list)
    for seed in range(options.seed, options.seed + options.rounds):
        for label, binary in binaries.items():
            usual = measure(name, binary, size, seed, None)
            large = measure(name, binary, size * FACTOR, seed, None if label else options.perf)
            for row in usual:
                rows[row, label].append((usual[row], large[row]))
    for row in usual:
        for label in binaries:
            pairs = rows[row, label]
            ratios = [second.cpu_s / first.cpu_s for first, second in pairs]
            spread = f" ({min(ratios):.1f} to {max(ratios):.1f})" if len(ratios) > 1 else ""
            times = " | ".join(f"{statistics.median(cost.cpu_s for cost in costs) * 1000:.1f}"
                               for costs in zip(*pairs))
            print(f"| {name}: {row}{label} | {size:,} | {times} | {statistics.median(ratios):.1f}"
                  f"{spread} | {large[row].work // usual[row].work} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get(
        "LEVERET", str(ROOT / "build/release/bin/leveret")))
    parser.add_argument("--against", metavar="PATH", help="another build, in alternating runs")
    parser.add_argument("--only", default="", metavar="PATTERN",
                        help="a regular expression for the cases: " + ", ".join(CASES))
    parser.add_argument("--scale", type=float, default=1, help="multiplies both sizes")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("--perf", metavar="DIR", help="profiles each row at the larger size")
    options = parser.parse_args()
    names = [name for name in CASES if re.search(options.only, name)]
    if not names:
        parser.error(f"no case matches {options.only}")
    if options.perf:
        os.makedirs(options.perf, exist_ok=True)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # The exit stops the broker.
    print(f"seed {options.seed}\n")
    print("| case | size | CPU ms | at ten times the size | ratio | ratio of the work |")
    print("|---|---:|---:|---:|---:|---:|", flush=True)
    for name in names:
        report(name, options)


if __name__ == "__main__":
    main()
