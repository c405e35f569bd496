"""Random histories on small volumes, for one node and for three.

After any history, the journal has never waited for space, the memory is within its limit, a start
succeeds, consumers can take every confirmed message, and a purge ends the alarm. LEVERET_SEED names
the first seed, and LEVERET_SEEDS their number. LEVERET_FILE_SYSTEM replaces tmpfs by ext4, xfs or
btrfs."""

import collections
import contextlib
import os
import random
import re
import socket
import struct
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pika

import raw_amqp
import small_volume
from cluster_nodes import Cluster, hang_up
from file_faults import ctl
from leveret_broker import Broker, main, needs_own_broker
from polling import await_true
from volumes import sized

FIRST_SEED = int(os.environ.get("LEVERET_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("LEVERET_SEEDS", sized(1, 2))))
MEMORY_KIB = 128 << 10
SETTINGS = ["journal.size=8MB", "disk_free_limit.absolute=1MB",
            f"total_memory_available_override_value={MEMORY_KIB}KiB"]
VOLUME = "48m"
KIND = small_volume.FILE_SYSTEM or "tmpfs"
if KIND != "tmpfs":
    # Such a volume is a part of a larger file system, from whose size the budgets must not follow.
    VOLUME = "64m"
    SETTINGS.append("store.volume_size=64MiB")
NOISE = random.Random(0).randbytes(200_000)
UNCONFIRMED = b"%08d" % -1 + NOISE[:100_000]
DEAD_LETTERS = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
SOURCES = {
    "plain": DEAD_LETTERS,
    "priority": {"x-max-priority": 3, **DEAD_LETTERS},
    "quorum": {"x-queue-type": "quorum", "x-delivery-limit": -1, **DEAD_LETTERS},
}
QUEUES = [*SOURCES, "dead", "moved"]
# Each route has its exchange, its key, and the number of queues that get the message.
FANOUT = ("amq.fanout", "", len(SOURCES))
ROUTES = [FANOUT, ("later", "", 1), ("", "stream", 0), *(("", queue, 1) for queue in SOURCES)]


def memory_kib(broker):
    """Returns 0 under a sanitizer, which changes the sizes."""
    process = Path("/proc", str(broker.process.pid))
    if re.search("lib[at]san", (process / "maps").read_text()):
        return 0
    return int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1])


class History:
    """`brokers` returns the running brokers, and `restart` ends and starts one of them."""

    def __init__(self, seed, volumes, brokers, restart):
        self.rng = random.Random(seed)
        self.volumes, self.brokers, self.restart_broker = volumes, brokers, restart
        self.owed = collections.Counter()
        self.count = 0
        self.story = [f"seed {seed}"]

    @contextlib.contextmanager
    def channel(self):
        """An alarm blocks a publisher and moves leaders, so any step may end early."""
        parameters = pika.URLParameters(self.rng.choice(self.brokers()).url)
        parameters.blocked_connection_timeout = 0.3
        connection = pika.BlockingConnection(parameters)
        with contextlib.suppress(pika.exceptions.AMQPError):
            yield connection.channel()
        hang_up(connection)

    def declare(self):
        with pika.BlockingConnection(pika.URLParameters(self.brokers()[0].url)) as connection:
            channel = connection.channel()
            for queue in QUEUES:
                channel.queue_declare(queue, durable=True, arguments=SOURCES.get(queue))
            for queue in SOURCES:
                channel.queue_bind(queue, "amq.fanout")
            channel.queue_declare("stream", durable=True, arguments={"x-queue-type": "stream"})
            channel.exchange_declare("later", "x-delayed-message", durable=True,
                                     arguments={"x-delayed-type": "fanout"})
            channel.queue_bind("plain", "later")

    def publish(self, route=None, count=None):
        """Returns the number of confirmed messages."""
        exchange, key, copies = route or self.rng.choice(ROUTES)
        first = self.count
        confirmed = 0
        self.count += count or self.rng.choice((10, 60, 300))
        with self.channel() as channel:
            channel.confirm_delivery()
            for number in range(first, self.count):
                channel.basic_publish(exchange, key, b"%08d" % number + NOISE, pika.BasicProperties(
                    delivery_mode=2, priority=number % 4, headers={"x-delay": 1500}))
                self.owed[number] += copies
                confirmed += 1
        return confirmed

    def flood(self):
        """Publishes at all nodes at once and without confirms, until none reads any more."""
        def send(broker):
            with raw_amqp.RawConnection(broker.host_port).socket as client:
                client.settimeout(1.5)
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                with contextlib.suppress(TimeoutError):
                    for _ in range(600):
                        client.sendall(raw_amqp.publish_bytes("amq.fanout", "", UNCONFIRMED))

        with ThreadPoolExecutor() as pool:
            list(pool.map(send, self.brokers()))

    def take(self, queue, count, answer):
        with self.channel() as channel:
            for _ in range(count):
                method, _, body = channel.basic_get(queue)
                if method is None:
                    break
                assert body[8:] == NOISE or body == UNCONFIRMED, "a message has changed"
                if answer == "ack":
                    self.owed[int(body[:8])] -= 1
                    channel.basic_ack(method.delivery_tag)
                else:
                    channel.basic_reject(method.delivery_tag, requeue=answer == "requeue")

    def consume(self):
        self.take(self.rng.choice(QUEUES), 40, "ack")

    def reject(self):
        self.take(self.rng.choice(sorted(SOURCES)), 200, "reject")

    def requeue(self):
        self.take("quorum", 200, "requeue")

    def ctl(self, *words):
        return ctl(self.rng.choice(self.brokers()).data_dir, *words)

    def move(self):
        self.ctl("-t", "1", "move_messages", self.rng.choice(sorted(SOURCES)), "moved")

    def restart(self):
        self.restart_broker(self.rng.randrange(len(self.volumes)), self.rng.random() < 0.5)

    def add_foreign_file(self):
        """The broker learns of such a file only with its next measurement."""
        index = self.rng.randrange(len(self.volumes))
        self.volumes[index].fill()
        data = self.brokers()[index].data_dir
        assert ctl(data, "set_disk_free_limit", "1MB").returncode == 0

    def explain(self):
        missing = sorted(+self.owed)
        logs = "\n".join(broker.log_text()[-3000:] for broker in self.brokers())
        return f"{', '.join(self.story)}; {len(missing)} are missing: {missing[:9]}\n{logs}"

    def run(self, step):
        self.story.append(step.__name__)
        step()
        for broker in self.brokers():
            assert "nothing is confirmed until" not in broker.log_text(), self.explain()
            assert memory_kib(broker) < MEMORY_KIB, f"too much memory: {self.explain()}"

    def take_all(self):
        for queue in QUEUES:
            self.take(queue, 1000, "ack")
        return not +self.owed

    def purge_all(self):
        return all(self.ctl("purge_queue", queue).returncode == 0 for queue in QUEUES)

    def play(self):
        self.declare()
        # Shared bodies are the hard case, because a copy of one frees no space.
        self.publish(FANOUT, self.rng.choice((10, 100)))
        steps = [self.publish, self.publish, self.consume, self.reject, self.requeue, self.move,
                 self.restart, self.add_foreign_file]
        self.rng.shuffle(steps)
        for step in [self.flood, *steps, self.restart]:
            self.run(step)
        ending = self.rng.choice((self.take_all, self.purge_all))
        self.run(ending)
        await_true(lambda: self.ctl("delete_queue", "stream").returncode == 0, self.explain)
        for volume in self.volumes:
            volume.filler.unlink(missing_ok=True)
        await_true(ending, self.explain)
        await_true(lambda: self.purge_all() and self.publish(FANOUT, 1), self.explain)


@needs_own_broker
class Histories(unittest.TestCase):
    def setUp(self):
        if reason := small_volume.lacks(KIND):
            self.skipTest(reason)

    def mount(self, stack, directory):
        volume = small_volume.SmallVolume(directory, VOLUME, KIND)
        stack.callback(volume.close)
        return volume

    def play_alone(self, stack, directory, seed):
        volume = self.mount(stack, directory / "data")
        broker = Broker(volume.directory, SETTINGS)
        broker.start()
        stack.callback(broker.kill)

        def restart(_, kills):
            broker.kill() if kills else self.assertEqual(0, broker.stop())
            broker.start()

        History(seed, [volume], lambda: [broker], restart).play()

    def play_in_cluster(self, stack, directory, seed):
        cluster = Cluster(directory, 3, 3, replicate="durable")
        volumes = [self.mount(stack, node.data) for node in cluster.nodes]
        stack.callback(cluster.close)
        cluster.discovery += SETTINGS
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()

        def restart(index, kills):
            node = cluster.nodes[index]
            node.broker.kill() if kills else self.assertEqual(0, node.stop())
            cluster.start([node])
            node.await_ready()

        History(seed, volumes, lambda: [node.broker for node in cluster.nodes], restart).play()

    def play(self, play_seed, seeds):
        for seed in seeds:
            with self.subTest(seed=seed), contextlib.ExitStack() as stack:
                play_seed(stack, Path(stack.enter_context(tempfile.TemporaryDirectory())), seed)

    def test_one_node(self):
        self.play(self.play_alone, SEEDS)

    def test_three_nodes(self):
        self.play(self.play_in_cluster, SEEDS[:max(1, len(SEEDS) // 2)])


if __name__ == "__main__":
    main()
