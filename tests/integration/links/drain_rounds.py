"""Drains a full queue of an old broker through two kills, and proves what
`leveret ctl drain` promises.

    LEVERET=BINARY python3 drain_rounds.py [--messages N] [--bytes N]

The drain is killed when a third has arrived, the new broker when two thirds
have. Then every message has to be there, in order, and each that came twice
has to carry the header. The old broker is RabbitMQ where it is installed
(RABBITMQ_BIN: the directory of its scripts), else a second Leveret.
"""

import argparse
import os
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import leveret_broker
from raw_amqp import FRAME_METHOD, RawConnection, publish_bytes

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "conformance"))
import brokers  # noqa: E402
import references  # noqa: E402

MARK = b"x-leveret-moved-again"
BATCH = 1000


def old_broker():
    """Started; the caller stops it."""
    scripts = Path(os.environ.get("RABBITMQ_BIN", references.OLD.scripts))
    if scripts.exists():
        return brokers.RabbitMq(scripts).start()
    return brokers.Leveret(durable=True).start()


def host_port(broker):
    return "%s:%d" % broker.address


def fill(address, queue, count, size):
    """Persistent messages that begin with their number, all in the queue."""
    connection = RawConnection(address)
    connection.declare_queue(queue)
    padding = b"x" * (size - 8)
    for begin in range(0, count, BATCH):
        connection.send(
            b"".join(
                publish_bytes("", queue, struct.pack(">Q", number) + padding)
                for number in range(begin, min(begin + BATCH, count))
            )
        )
    connection.close()


def read_all(address, queue):
    """(number, marked) of each message, in order; the queue is empty then."""
    connection = RawConnection(address)
    left = connection.message_count(queue)
    connection.consume(queue, no_ack=True)
    messages = []
    while left > 0:
        frame = connection.read_frame()
        if frame.type == FRAME_METHOD:
            marked = MARK in connection.read_frame().payload
            (number,) = struct.unpack_from(
                ">Q", connection.read_frame().payload
            )
            messages.append((number, marked))
            left -= 1
    connection.close()
    return messages


class Drain:
    """`leveret ctl drain` as a process."""

    def __init__(self, data_dir, address, *words):
        self.process = leveret_broker.spawn(
            [
                leveret_broker.LEVERET,
                "ctl",
                "--data-dir",
                str(data_dir),
                "--formatter",
                "json",
                "drain",
                "--from",
                f"amqp://guest:guest@{address}/%2F",
                *words,
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def finish(self):
        """(exit code, standard output, standard error)."""
        out, errors = self.process.communicate()
        return self.process.returncode, out, errors


def await_messages(broker, queue, count, drain):
    connection = RawConnection(broker.host_port)
    while connection.message_count(queue) < count:
        if drain.process.poll() is not None:
            raise AssertionError(f"the drain ended early: {drain.finish()}")
        time.sleep(0.001)
    connection.close()


def faults_of(messages, count):
    """What is wrong with the messages that have arrived, in words."""
    seen = set()
    expected = 0
    for number, marked in messages:
        if number in seen:
            if not marked:
                yield f"message {number} came twice and is not marked"
        elif number != expected:
            yield f"message {number} came where {expected} was due"
        seen.add(number)
        expected = max(expected, number + 1)
    if len(seen) != count:
        yield f"{count - len(seen)} messages are lost"


def play(directory, old, count, size, say=print):
    """One round; answers the messages that arrived."""
    address = host_port(old)
    began = time.monotonic()
    fill(address, "moved", count, size)
    say(
        f"{type(old).__name__}: {count} messages of {size} octets, filled in "
        f"{time.monotonic() - began:.1f} s"
    )
    data_dir = Path(directory) / "data"
    broker = leveret_broker.Broker(
        data_dir, log_path=Path(directory) / "log"
    ).start()
    try:
        RawConnection(broker.host_port).declare_queue("moved")
        began = time.monotonic()
        drain = Drain(data_dir, address)
        await_messages(broker, "moved", count // 3, drain)
        drain.process.kill()
        drain.finish()
        say(f"{time.monotonic() - began:.1f} s: the drain is killed")
        drain = Drain(data_dir, address)
        await_messages(broker, "moved", count * 2 // 3, drain)
        broker.kill()
        code, _, errors = drain.finish()
        if code != 69 or "Run the same command again" not in errors:
            raise AssertionError(
                f"the drain lost its broker and ended with {code}: {errors}"
            )
        say(f"{time.monotonic() - began:.1f} s: the new broker is killed")
        broker.start()
        code, out, errors = Drain(data_dir, address).finish()
        if code != 0:
            raise AssertionError(f"the last drain ended with {code}: {errors}")
        say(f"{time.monotonic() - began:.1f} s: done: {out.strip()}")
        messages = read_all(broker.host_port, "moved")
    finally:
        broker.stop()
    left = RawConnection(address)
    if left.message_count("moved") != 0:
        raise AssertionError("the old broker still has messages")
    left.close()
    marked = sum(marked for _, marked in messages)
    say(
        f"{len(messages)} arrived, {len(messages) - count} of them twice, "
        f"{marked} marked"
    )
    return messages


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--bytes", type=int, default=1024)
    options = parser.parse_args()
    leveret_broker.faulthandler.cancel_dump_traceback_later()
    old = old_broker()
    try:
        with tempfile.TemporaryDirectory(prefix="leveret-drain-") as directory:
            messages = play(directory, old, options.messages, options.bytes)
    finally:
        old.stop()
    faults = list(faults_of(messages, options.messages))
    for fault in faults[:20]:
        print(fault)
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    main()
