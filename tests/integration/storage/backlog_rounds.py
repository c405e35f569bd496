"""Fills and drains backlogs in a cluster of three nodes with small volumes and little memory.

After each round, every node's disk use must return to its level after the first round. The
defaults are those of a Marathon deployment. It needs root, to mount loop devices.
LEVERET_FILE_SYSTEM chooses ext4, xfs or btrfs.
"""

import argparse
import faulthandler
import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

import raw_amqp
import small_volume
from cluster_nodes import Cluster
from polling import await_true

MB = 1 << 20
BODY_BYTES = 50_000
WINDOW = 100


def fill(broker, count):
    raw = raw_amqp.RawConnection(broker.host_port)
    raw.declare_queue("q")
    raw.confirm_select()
    confirmed = 0
    for number in range(1, count + 1):
        raw.send(raw_amqp.publish_bytes("", "q", b"%012d" % number + os.urandom(BODY_BYTES)))
        while number - confirmed >= (WINDOW if number < count else 1):
            confirmed = int.from_bytes(raw.expect(60, 80)[:8], "big")
    raw.close()


def drain(broker, count):
    raw = raw_amqp.RawConnection(broker.host_port)
    raw.qos(WINDOW)
    raw.consume("q")
    for number in range(1, count + 1):
        delivery = raw.read_delivery()
        assert int(delivery.body[:12]) == number, (delivery.body[:12], number)
        raw.ack(delivery.tag)
    raw.close()


def used_mb(cluster):
    return [shutil.disk_usage(node.data).used // MB for node in cluster.nodes]


def peak_memory_mb(node):
    status = Path(f"/proc/{node.broker.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) // 1024


def play(cluster, arguments):
    count = arguments.backlog_mb * 1_000_000 // BODY_BYTES
    # The journal's budget is an eighth of the volume, and it keeps one segment more or less.
    tolerance_mb = max(16, arguments.volume_mb // 32)
    level = None
    for turn in range(arguments.rounds):
        fill(cluster.nodes[turn % 3].broker, count)
        full = used_mb(cluster)
        drain(cluster.nodes[(turn + 1) % 3].broker, count)
        if level is None:
            await_true(lambda: max(used_mb(cluster)) < min(full) - arguments.backlog_mb // 4,
                       lambda: f"no space is reclaimed: {used_mb(cluster)} MiB", 1)
            time.sleep(10)
            level = max(used_mb(cluster))
        await_true(lambda level=level: max(used_mb(cluster)) <= level + tolerance_mb,
                   lambda level=level: f"{used_mb(cluster)} MiB stay above {level} MiB", 1)
        memory = [peak_memory_mb(node) for node in cluster.nodes]
        print(f"round {turn + 1}: {full} MiB when full, {used_mb(cluster)} MiB when drained, "
              f"peak memory {memory} MiB", flush=True)
        assert max(memory) <= arguments.memory_mb, memory


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--backlog-mb", type=int, default=400)
    parser.add_argument("--volume-mb", type=int, default=1024)
    parser.add_argument("--memory-mb", type=int, default=512)
    arguments = parser.parse_args()
    faulthandler.cancel_dump_traceback_later()
    kind = small_volume.FILE_SYSTEM or "ext4"
    if reason := small_volume.lacks(kind):
        sys.exit(reason)
    with tempfile.TemporaryDirectory(prefix="leveret-backlogs-") as directory:
        cluster = Cluster(Path(directory), 3, 3, replicate="durable")
        cluster.discovery.append(
            f"total_memory_available_override_value={arguments.memory_mb * MB}")
        volumes = []
        try:
            for node in cluster.nodes:
                volumes.append(small_volume.SmallVolume(node.data, f"{arguments.volume_mb}m", kind))
            cluster.start()
            cluster.await_ready()
            play(cluster, arguments)
        except AssertionError:
            for node in cluster.nodes:
                print(node.log(), file=sys.stderr)
            raise
        finally:
            cluster.close()
            for volume in volumes:
                volume.close()


if __name__ == "__main__":
    main()
