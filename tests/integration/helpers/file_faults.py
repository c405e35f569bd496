"""Damages one file of a broker's data directory for each seed, and checks what becomes of it.

In a cluster of three, the member must heal itself and no message may be lost. A single broker must
never deliver a changed message, and must report every loss.

The mode `repairs` adds one or two more faults at random steps of a repair, in a cluster of three to
five. The intact nodes must serve clients all the time, and the repair must end.

Every third seed makes a block unreadable. The others flip a bit, or truncate or remove a file.

    file_faults.py cluster|single|repairs [--seeds COUNT] [--seed FIRST]
"""

import argparse
import contextlib
import faulthandler
import json
import random
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import pika

from cluster_nodes import Cluster
from disk_damage import bad_blocks, damage, has_bad_blocks
from leveret_broker import LEVERET, Broker
from polling import await_true

SETTINGS = ["journal.size=4MB", "store.ballast_size=4MB", "store.verify_interval=1000"]
FAULTS = ("flip", "truncate", "delete", "roll back")
REPAIR_STEPS = ("moves its data", "is joined", "asked to remove", "has left the cluster",
                "copies the queues", "are complete again")
BODY_BYTES = 100_000
# Two batches exceed the journal's budget, so that tables exist.
BATCH = 40
PERSISTENT = pika.BasicProperties(delivery_mode=2)


def body_of(number):
    return b"%08d" % number + random.Random(number).randbytes(BODY_BYTES)


def ctl(data, *words):
    return subprocess.run([LEVERET, "ctl", "--data-dir", str(data), "-q", *words],
                          capture_output=True, text=True)


def publish(broker, numbers, queue="q"):
    with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare(queue, durable=True)
        for number in numbers:
            channel.basic_publish("", queue, body_of(number), PERSISTENT)


def take_all(broker, numbers, queue="q"):
    """Appends the number of each message to `numbers`. Fails if a body has changed."""
    with pika.BlockingConnection(pika.URLParameters(broker.url)) as connection:
        channel = connection.channel()
        while (body := channel.basic_get(queue, auto_ack=True)[2]) is not None:
            assert body == body_of(int(body[:8])), "a message has changed"
            numbers.append(int(body[:8]))
    return numbers


def force_repair(data):
    """Makes a stopped member set its intact data aside: it must not start with a permitted hole."""
    (data / "journal" / "without-1-1").touch()


def snapshot(data, target):
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(data, target, ignore=shutil.ignore_patterns("*.sock", "spare-inodes"))


def damage_a_file(data, earlier, rng):
    """Returns what it has done. Each kind of file is equally likely."""
    kinds = {}
    for path in sorted(data.rglob("*")):
        if path.is_file() and path.stat().st_size > 0:
            kinds.setdefault(re.sub(r"\d+", "", str(path.relative_to(data))), []).append(path)
    path = rng.choice(kinds[rng.choice(sorted(kinds))])
    fault = "bad block" if has_bad_blocks() else rng.choice(FAULTS)
    offset = rng.randrange(max(1, len(path.read_bytes().rstrip(b"\0"))))
    if fault in ("flip", "bad block"):
        # Another digit in FORMAT names a later version, which a broker must refuse.
        digit = path.name == "FORMAT" and path.read_bytes()[offset:offset + 1].isdigit()
        damage(path, offset, 6 if digit else rng.randrange(8))
    elif fault == "truncate":
        with open(path, "r+b") as file:
            file.truncate(offset)
    else:
        path.unlink()
        old = earlier / path.relative_to(data)
        if fault == "roll back" and old.exists():
            shutil.copy(old, path)
    return f"{fault} {path.relative_to(data)} at {offset}"


def end(broker, rng):
    if rng.random() < 0.5:
        broker.stop()
    else:
        # A truncation within 0.2 s before a crash looks like a torn write.
        time.sleep(0.5)
        broker.kill()


def has_three_replicas(cluster, victim):
    status = victim.status()
    return (status
            and len(status["disk_nodes"]) == len(status["running_nodes"]) == len(cluster.nodes)
            and not list(victim.data.glob("set-aside-*"))
            and all(ctl(node.data, check).returncode == 0 for node in cluster.nodes
                    for check in ("node_health_check", "check_if_node_is_quorum_critical")))


def play_cluster(directory, rng):
    cluster = Cluster(directory, 3, 3, replicate="durable")
    cluster.discovery += SETTINGS
    try:
        cluster.start()
        cluster.await_ready()
        victim, survivor, _ = rng.sample(cluster.nodes, 3)
        publish(rng.choice(cluster.nodes).broker, range(BATCH))
        assert ctl(victim.data, "await_online_quorum_plus_one").returncode == 0
        victim.stop()
        snapshot(victim.data, directory / "earlier")
        cluster.start([victim])
        victim.await_ready()
        publish(survivor.broker, range(BATCH, 3 * BATCH))
        end(victim.broker, rng)
        print("  " + damage_a_file(victim.data, directory / "earlier", rng), flush=True)
        cluster.start([victim])
        publish(survivor.broker, range(3 * BATCH, 3 * BATCH + 5))
        victim.await_ready()
        # A backup verifies the member's files, and holds its own replica.
        copy = directory / "copy"
        await_true(lambda: has_three_replicas(cluster, victim) and
                   ctl(victim.data, "backup", str(copy)).returncode == 0, victim.log, 0.5)
        alone = Broker(copy).start()
        try:
            for broker in (alone, survivor.broker):
                assert take_all(broker, []) == list(range(3 * BATCH + 5)), victim.log()
        finally:
            alone.kill()
    finally:
        cluster.close()


def fault_during_repair(cluster, victim, rng):
    """Waits for a step of the repair, and hits the same node again. Returns what it has done."""
    known = len(victim.log())
    step = rng.choice(REPAIR_STEPS)
    give_up = time.monotonic() + 15
    await_true(lambda: step in victim.log()[known:] or time.monotonic() > give_up, victim.log, 0.01)
    time.sleep(rng.choice((0, rng.random())))
    victim.broker.kill()
    fault = rng.choice(("crash", "damage", "restore"))
    if fault == "damage":
        for path in victim.data.glob("journal/segment-*"):
            if has_bad_blocks():
                damage(path, 0)
            else:
                path.unlink()
    elif fault == "restore":
        victim.wipe()
        shutil.copytree(victim.directory / "earlier", victim.data)
    return f"{fault} after '{step}'"


def check_intact_nodes(cluster, victim, numbers):
    """While the victim is down, the others must confirm messages and change definitions."""
    survivor = next(node for node in cluster.nodes if node is not victim)
    await_true(lambda: ctl(survivor.data, "add_vhost", f"after-{numbers[0]}").returncode == 0,
               survivor.log)
    publish(survivor.broker, numbers)
    for node in cluster.nodes:
        if node is not victim:
            voters = [one["name"] for one in node.status()["leveret"]["members"] if one["voter"]]
            assert len(voters) == len(set(voters)), f"a node has two votes: {voters}"


def play_repairs(directory, rng):
    size = rng.choice((3, 3, 4, 5))
    cluster = Cluster(directory, size, size, replicate="durable")
    cluster.discovery += SETTINGS
    try:
        cluster.start()
        cluster.await_ready()
        victim, survivor = rng.sample(cluster.nodes, 2)
        publish(victim.broker, range(BATCH))
        await_true(lambda: has_three_replicas(cluster, victim), victim.log, 0.5)
        victim.stop()
        snapshot(victim.data, victim.directory / "earlier")
        force_repair(victim.data)
        cluster.start([victim])
        count = BATCH
        for _ in range(rng.choice((1, 2))):
            print(f"  {size} nodes: {fault_during_repair(cluster, victim, rng)}", flush=True)
            check_intact_nodes(cluster, victim, range(count, count + 5))
            count += 5
            cluster.start([victim])
        victim.await_ready()
        await_true(lambda: has_three_replicas(cluster, victim) and
                   all(one["voter"] for one in victim.status()["leveret"]["members"]),
                   victim.log, 0.5)
        # The repaired cluster survives the loss of another node.
        survivor.broker.kill()
        assert take_all(victim.broker, []) == list(range(count)), victim.log()
    finally:
        cluster.close()


def start_as_advised(broker):
    """Returns whether the broker has reported damage. It may be unable to start then."""
    for attempt in range(4):
        known = len(broker.log_text())
        try:
            broker.start()
            return attempt > 0
        except RuntimeError:
            said = broker.log_text()[known:]
            assert re.search("damaged|restore the data directory", said), said
            if advice := re.search(r"create the empty file (\S+)", said):
                Path(advice[1]).touch()
            elif "delete it" in said:
                (broker.data_dir / "FORMAT").unlink()
    return True


def play_single(directory, rng):
    broker = Broker(directory / "data", SETTINGS, log_path=directory / "log").start()
    try:
        publish(broker, range(BATCH))
        broker.stop()
        snapshot(broker.data_dir, directory / "earlier")
        publish(broker.start(), range(BATCH, 3 * BATCH))
        end(broker, rng)
        print("  " + damage_a_file(broker.data_dir, directory / "earlier", rng), flush=True)
        reported = start_as_advised(broker)
        if not broker.is_running():
            return
        numbers, discarded = [], 0
        try:
            take_all(broker, numbers)
        except pika.exceptions.ChannelClosedByBroker as closed:
            # The queue's declaration may be among the commits that were given up.
            if reported and closed.reply_code == 404:
                return
            assert "'q'" in ctl(broker.data_dir, "node_health_check").stderr, closed
            rows = ctl(broker.data_dir, "discard_damaged_messages", "--formatter", "json").stdout
            discarded = sum(row["discarded"] for row in json.loads(rows))
            take_all(broker, numbers)
        assert numbers == sorted(set(numbers)), numbers
        assert reported or len(numbers) + discarded == 3 * BATCH, broker.log_text()
    finally:
        broker.kill()


MODES = {"cluster": play_cluster, "single": play_single, "repairs": play_repairs}


def play(mode, seed):
    print(f"{mode}, seed {seed}", flush=True)
    form = bad_blocks if seed % 3 == 0 else contextlib.nullcontext
    with form(), tempfile.TemporaryDirectory(prefix="leveret-faults-") as directory:
        MODES[mode](Path(directory), random.Random(seed))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mode", choices=MODES)
    parser.add_argument("--seeds", type=int, default=50)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    faulthandler.cancel_dump_traceback_later()
    for seed in range(arguments.seed, arguments.seed + arguments.seeds):
        play(arguments.mode, seed)


if __name__ == "__main__":
    main()
