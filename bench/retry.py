#!/usr/bin/python3
"""Measures `leveret ctl retry_messages` on a queue that is larger than the memory watermark.

The dead letters are first retried while their old queue rejects them, and then while it has room.
"""

import argparse
import faulthandler
import os
import subprocess
import sys
import tempfile
import time
from importlib import import_module
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests/integration/helpers"))

EXPIRING = '{"message-ttl": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "dead"}'
TARGETS = {"full": '{"max-length": 0, "overflow": "reject-publish"}',
           "with room": '{"overflow": "reject-publish"}'}


def ctl(node: Any, *words: str) -> str:
    command = [node.binary, "ctl", "-q", "-t", "600", "--data-dir", str(node.data), *words]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return " ".join((done.stdout + done.stderr).split())


def peak_mib(node: Any) -> int:
    status = Path(f"/proc/{node.broker.process.pid}/status").read_text(encoding="ascii")
    return int(status.split("VmHWM:")[1].split()[0]) // 1024


def measure(helpers: Any, nodes: list[Any], messages: int) -> None:
    first, last = nodes[0], nodes[-1]
    for node, queue in ((first, "dead"), (last, "jobs-0")):
        with helpers.connect(node) as connection:
            connection.channel().queue_declare(queue, durable=True)
    ctl(first, "set_policy", "jobs", "^jobs", EXPIRING)
    subprocess.run(
        [last.binary, "bench", "--url", last.broker.url, "--queue-prefix", "jobs", "--declare",
         "none", "--keep", "--consumers", "0", "--persistent", "--confirm", "500", "--messages",
         str(messages)], stdout=subprocess.DEVNULL, check=True)
    # The last dead letters are still on their way.
    listing = ""
    while listing != (listing := ctl(first, "list_queues")):
        time.sleep(2)
    for name, policy in TARGETS.items():
        ctl(first, "set_policy", "jobs", "^jobs", policy)
        began = time.monotonic()
        reply = ctl(first, "retry_messages", "dead")
        alarms = sum(node.log().count("memory alarm set") for node in nodes)
        print(f"  target {name}: {time.monotonic() - began:.1f} s, so far {alarms} alarms and "
              f"{max(map(peak_mib, nodes))} MiB: {reply}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leveret", default=str(ROOT / "build/release/bin/leveret"))
    parser.add_argument("--against", metavar="PATH", help="also measures another build")
    parser.add_argument("--messages", type=int, default=300_000, help="each has 1 KB")
    parser.add_argument("--nodes", type=int, default=1)
    options = parser.parse_args()
    os.environ["LEVERET"] = options.leveret
    helpers: Any = import_module("cluster_nodes")
    # The tests' watchdog would end a long run.
    faulthandler.cancel_dump_traceback_later()
    for binary in [options.leveret] + ([options.against] if options.against else []):
        print(binary, flush=True)
        with tempfile.TemporaryDirectory(prefix="leveret-retry-") as scratch:
            cluster = helpers.Cluster(scratch, options.nodes, hint=options.nodes,
                                      replicate="durable" if options.nodes > 1 else "none")
            for node in cluster.nodes:
                node.binary = binary
                node.settings = ["vm_memory_high_watermark.absolute=256MiB"]
            try:
                cluster.start()
                cluster.await_ready()
                measure(helpers, cluster.nodes, options.messages)
            finally:
                cluster.close()


if __name__ == "__main__":
    main()
