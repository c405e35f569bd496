#!/usr/bin/env python3
"""Counts the instructions per message of two builds with callgrind, and prints their ratio.

One client publishes with confirms, consumes and acks in lock step, with one write per round, so the
counts do not depend on the machine's load. Each count is the difference between a long and a short
run, which leaves out the start and the stop.
"""

import argparse
import re
import struct
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests/integration/helpers"))
from leveret_broker import LEVERET, Broker  # noqa: E402
from raw_amqp import FRAME_BODY, RawConnection, method, publish_bytes  # noqa: E402

# Each workload has this many messages in a round, and rounds in its short run.
WORKLOADS = ((100, 100), (1, 1000))
LONG_RUN_FACTOR = 5


def exchange_messages(broker: Broker, batch: int, rounds: int) -> None:
    connection = RawConnection(broker.host_port)
    connection.declare_queue("q")
    connection.confirm_select()
    connection.qos(1000)
    connection.consume("q")
    publishes = publish_bytes("", "q", b"x" * 100) * batch
    acks = b""
    for done in range(0, rounds * batch, batch):
        connection.send(acks + publishes)
        for _ in range(batch):
            while connection.read_frame().type != FRAME_BODY:
                pass
        acks = b"".join(method(1, 60, 80, struct.pack(">QB", done + number + 1, 0))
                        for number in range(batch))
    connection.close()


def count(binary: str, batch: int, rounds: int) -> int:
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory) / "callgrind.out"
        broker = Broker(settings=["io_threads=0"], prefix=[
            "valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={output}"])
        broker.binary = binary
        broker.start()
        try:
            exchange_messages(broker, batch, rounds)
        finally:
            broker.stop()
        return int(re.findall(r"^summary: (\d+)", output.read_text(), re.M)[0])


def per_message(binary: str, batch: int, rounds: int) -> float:
    extra = count(binary, batch, LONG_RUN_FACTOR * rounds) - count(binary, batch, rounds)
    return extra / ((LONG_RUN_FACTOR - 1) * rounds * batch)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("before", help="the binary to compare with")
    parser.add_argument("after", nargs="?", default=LEVERET, help=f"the default is {LEVERET}")
    parser.add_argument("--only", type=int, choices=[batch for batch, _ in WORKLOADS],
                        help="runs only the workload with this many messages per round")
    parser.add_argument("--rounds", type=int, help="the rounds of each short run")
    options = parser.parse_args()
    for batch, rounds in WORKLOADS:
        if options.only not in (None, batch):
            continue
        before, after = (per_message(one, batch, options.rounds or rounds)
                         for one in (options.before, options.after))
        print(f"{batch:3} per round: {before:.1f} instructions per message before, "
              f"{after:.1f} after, {after / before - 1:+.2%}", flush=True)


if __name__ == "__main__":
    main()
