#!/usr/bin/env python3
"""Amazon SQS's API: batches sent, received and deleted, and long polls.

    /usr/bin/python3 bench/sqs.py [--binary build/release/bin/leveret]
        [--only send,work,flight,polls] [--seconds 5] [--size 100]
        [--connections 16] [--messages 1000000] [--polls 1000] [--tls]
        [--single] [--against PATH] [--rounds 5]

A batch has 10 messages; `--single` uses the actions for one message instead.
`--against` runs another binary in alternating rounds, and compares the medians
of the CPU time per message. Each round starts a broker, with its data in
`--directory`. Clients speak the JSON protocol over connections that stay
open, one request each at a time, all from one thread. A request's octets are
made beforehand: what is measured is the broker.
"""

from __future__ import annotations

import argparse
import os
import re
import selectors
import ssl
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/integration/helpers"))
CASES = ("send", "work", "flight", "polls")
HANDLE = re.compile(rb'"ReceiptHandle":"([0-9a-f]+)"')


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument(
        "--binary",
        default=os.environ.get(
            "LEVERET", str(ROOT / "build/release/bin/leveret")
        ),
    )
    parser.add_argument("--only", default=",".join(CASES))
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--size", type=int, default=100)
    parser.add_argument("--connections", type=int, default=16)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--polls", type=int, default=1000)
    parser.add_argument("--tls", action="store_true")
    parser.add_argument("--directory", default=None)
    parser.add_argument("--single", action="store_true")
    parser.add_argument("--against", metavar="PATH")
    parser.add_argument("--rounds", type=int, default=5)
    return parser.parse_args()


OPTIONS = arguments()
BATCH = 1 if OPTIONS.single else 10

import certificates  # noqa: E402
from backlogs import cpu_s  # noqa: E402
from leveret_broker import Broker  # noqa: E402
from measuring import anonymous_kib  # noqa: E402
from sqs_wire import Client, request  # noqa: E402

Step = Callable[[Client, "bytes | None"], bool]


def drive(clients: list[Client], step: Step) -> None:
    """step(client, answer) sends the next request, or nothing.

    Then the client has ended. The first answer is None.
    """
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.socket, selectors.EVENT_READ, client)
            step(client, None)
        left = len(clients)
        while left:
            for key, _ in selector.select():
                body = key.data.read()
                while body is not None:
                    if not step(key.data, body):
                        selector.unregister(key.fileobj)
                        left -= 1
                        break
                    # TLS may have the next one in its own buffer.
                    pending = getattr(key.fileobj, "pending", None)
                    body = key.data.read() if pending and pending() else None


class Usage:
    """Of the broker's process, since this was made."""

    def __init__(self, broker: Any) -> None:
        self.pid = broker.process.pid
        self.broker = broker
        self.began = time.monotonic()
        self.cpu = self.cpu_s()
        self.switches = self.wake_ups()

    def cpu_s(self) -> float:
        return cpu_s([self.pid])

    def wake_ups(self) -> int:
        tasks = Path(f"/proc/{self.pid}/task").glob("*/status")
        said = "".join(task.read_text() for task in tasks)
        counts = re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", said)
        return sum(map(int, counts))

    def say(self, name: str, messages: int) -> float:
        """Prints a row, and returns the µs of CPU per message."""
        seconds = time.monotonic() - self.began
        cost = (self.cpu_s() - self.cpu) * 1e6 / max(messages, 1)
        print(
            f"{name:28} {messages / seconds:10,.0f} messages/s, "
            f"{cost:6.1f} µs of CPU each, "
            f"{anonymous_kib(self.broker) / 1024:6.0f} MiB",
            flush=True,
        )
        return cost


def send_request(queue: str) -> bytes:
    body = "x" * OPTIONS.size
    if OPTIONS.single:
        return request("SendMessage", QueueUrl=queue, MessageBody=body)
    entries = [
        {"Id": str(number), "MessageBody": body} for number in range(BATCH)
    ]
    return request("SendMessageBatch", QueueUrl=queue, Entries=entries)


def delete_request(queue: str, handles: list[bytes]) -> bytes:
    if OPTIONS.single:
        return request(
            "DeleteMessage", QueueUrl=queue, ReceiptHandle=handles[0].decode()
        )
    entries = [
        {"Id": str(number), "ReceiptHandle": handle.decode()}
        for number, handle in enumerate(handles)
    ]
    return request("DeleteMessageBatch", QueueUrl=queue, Entries=entries)


def fill(
    clients: list[Client], queue: str, enough: Callable[[int], bool]
) -> int:
    """Sends batches until enough() is true of their number of messages."""
    batch = send_request(queue)
    sent = 0

    def step(client: Client, answer: bytes | None) -> bool:
        nonlocal sent
        if answer is not None:
            sent += answer.count(b'"MessageId"')
        if enough(sent):
            return False
        client.send(batch)
        return True

    drive(clients, step)
    return sent


def take(clients: list[Client], queue: str, delete: bool) -> int:
    """Receives until there is nothing; `delete`: and deletes each batch."""
    receive = request(
        "ReceiveMessage",
        QueueUrl=queue,
        MaxNumberOfMessages=BATCH,
        VisibilityTimeout=43_200,
    )
    taken = 0
    deleting: set[Client] = set()

    def step(client: Client, answer: bytes | None) -> bool:
        nonlocal taken
        handles = HANDLE.findall(answer or b"")
        taken += len(handles)
        if answer == b"{}" and client not in deleting:
            return False
        if handles and delete:
            deleting.add(client)
            client.send(delete_request(queue, handles))
        else:
            deleting.discard(client)
            client.send(receive)
        return True

    drive(clients, step)
    return taken


Connect = Callable[[], Client]


def send(broker: Any, clients: list[Client], _connect: Connect) -> float:
    clients[0].ask("CreateQueue", QueueName="send")
    usage = Usage(broker)
    end: float = time.monotonic() + OPTIONS.seconds
    return usage.say(
        "sent", fill(clients, "send", lambda sent: time.monotonic() > end)
    )


def work(broker: Any, clients: list[Client], _connect: Connect) -> float:
    clients[0].ask("CreateQueue", QueueName="work")
    wanted = int(OPTIONS.seconds * 20_000)
    fill(clients, "work", lambda sent: sent >= wanted)
    usage = Usage(broker)
    return usage.say("received and deleted", take(clients, "work", True))


def flight(broker: Any, clients: list[Client], _connect: Connect) -> float:
    clients[0].ask("CreateQueue", QueueName="flight")
    wanted: int = OPTIONS.messages
    fill(clients, "flight", lambda sent: sent >= wanted)
    usage = Usage(broker)
    cost = usage.say("received, all in flight", take(clients, "flight", False))
    attributes = clients[0].ask(
        "GetQueueAttributes", QueueUrl="flight", AttributeNames=["All"]
    )
    count = attributes["Attributes"]["ApproximateNumberOfMessagesNotVisible"]
    print(f"{'':28} {int(count):10,} messages in flight", flush=True)
    return cost


def polls(broker: Any, clients: list[Client], connect: Connect) -> None:
    """Of as many polls as there are, less than a wait of 20 s long."""
    clients[0].ask("CreateQueue", QueueName="polls")
    waiting = [connect() for _ in range(OPTIONS.polls)]
    before = anonymous_kib(broker)
    for client in waiting:
        client.send(
            request("ReceiveMessage", QueueUrl="polls", WaitTimeSeconds=20)
        )
    time.sleep(3)
    usage = Usage(broker)
    time.sleep(10)
    print(
        f"{len(waiting):,} long polls for 10 s: "
        f"{usage.wake_ups() - usage.switches} wake-ups, "
        f"{usage.cpu_s() - usage.cpu:.2f} s of CPU, "
        f"{(anonymous_kib(broker) - before) / len(waiting):.1f} KiB each",
        flush=True,
    )
    for client in waiting:
        client.socket.close()


def run(binary: str) -> dict[str, float]:
    """Returns the µs of CPU per message of the cases that have messages."""
    costs = {}
    with tempfile.TemporaryDirectory(
        prefix="leveret-sqs-", dir=OPTIONS.directory
    ) as directory:
        context = None
        settings = ["sqs.tcp.port=0", "sqs.tcp.ip=127.0.0.1"]
        if OPTIONS.tls:
            authority = certificates.Authority(Path(directory))
            certificate, key = authority.issue("server")
            settings += [
                "sqs.ssl.port=0",
                "sqs.ssl.ip=127.0.0.1",
                f"sqs.ssl.certfile={certificate}",
                f"sqs.ssl.keyfile={key}",
            ]
            context = ssl.create_default_context(cafile=authority.file)
        broker = Broker(Path(directory) / "data", settings)
        broker.binary = binary
        broker.start()

        def connect() -> Client:
            return Client(broker.ports["sqss" if context else "sqs"], context)

        try:
            clients = [connect() for _ in range(OPTIONS.connections)]
            for name in OPTIONS.only.split(","):
                if cost := globals()[name](broker, clients, connect):
                    costs[name] = cost
        finally:
            broker.stop()
    return costs


def compare() -> None:
    ours: list[dict[str, float]] = []
    theirs: list[dict[str, float]] = []
    sides = [(OPTIONS.binary, ours), (OPTIONS.against, theirs)]
    for number in range(1, OPTIONS.rounds + 1):
        for binary, rounds in sides:
            print(f"round {number}: {binary}", flush=True)
            rounds.append(run(binary))
        sides.reverse()
    for name in ours[0]:
        cost = statistics.median(costs[name] for costs in ours)
        other = statistics.median(costs[name] for costs in theirs)
        print(
            f"{name}: {cost:.2f} µs of CPU per message against {other:.2f}, "
            f"ratio {cost / other:.2f}"
        )


def main() -> None:
    if OPTIONS.against:
        compare()
    else:
        run(OPTIONS.binary)


if __name__ == "__main__":
    main()
