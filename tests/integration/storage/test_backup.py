"""`leveret ctl backup`: a copy of a running node that another broker opens."""

import os
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import pika

from cluster_nodes import OperateCase, connect
from disk_damage import damage, has_bad_blocks
from leveret_broker import LEVERET, Broker, needs_own_broker

PERSISTENT = pika.BasicProperties(delivery_mode=2)
SIZE = 20_000


def open_channel(broker):
    return pika.BlockingConnection(
        pika.ConnectionParameters("127.0.0.1", broker.port)
    ).channel()


def publish(channel, queue, number):
    body = b"%d" % number + b"x" * SIZE
    channel.basic_publish("", queue, body, PERSISTENT)


def drain(broker, queue):
    channel = open_channel(broker)
    numbers = []
    while True:
        found, _, body = channel.basic_get(queue, auto_ack=True)
        if found is None:
            return numbers
        numbers.append(int(body.rstrip(b"x")))


def back_up(data, target):
    return subprocess.run(
        [LEVERET, "ctl", "--data-dir", str(data), "backup", str(target)],
        capture_output=True,
        text=True,
    )


class Publisher(threading.Thread):
    """Publishes numbers, each confirmed, until it is ended."""

    def __init__(self, broker, queue, first):
        super().__init__()
        self.channel = open_channel(broker)
        self.channel.confirm_delivery()
        self.queue = queue
        self.confirmed = first
        self.ends = False

    def run(self):
        while not self.ends:
            publish(self.channel, self.queue, self.confirmed)
            self.confirmed += 1

    def end(self):
        self.ends = True
        self.join()


@needs_own_broker
class BackupTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-backup-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        # Most of the messages are in the store, some in the journal only.
        self.broker = Broker(self.directory / "data", ["journal.size=16MB"])
        self.addCleanup(self.broker.kill)
        self.broker.start()

    def test_a_stop_during_the_copy_is_clean(self):
        self.broker.stop()
        # The C library then overwrites freed memory.
        self.broker.prefix = ["env", "MALLOC_PERTURB_=165"]
        self.broker.start()
        channel = open_channel(self.broker)
        channel.queue_declare("large", durable=True)
        channel.confirm_delivery()
        for _ in range(40):
            channel.basic_publish("", "large", b"x" * (1 << 20), PERSISTENT)
        channel.connection.close()
        backup = threading.Thread(
            target=back_up, args=(self.broker.data_dir, self.directory / "copy"))
        backup.start()
        self.addCleanup(backup.join)
        while backup.is_alive() and not any(self.directory.glob("*copy*")):
            backup.join(0.001)
        self.assertEqual(0, self.broker.stop())

    def test_an_interrupted_copy_does_not_open(self):
        channel = open_channel(self.broker)
        channel.queue_declare("large", durable=True)
        channel.confirm_delivery()
        for _ in range(40):
            channel.basic_publish("", "large", b"x" * (1 << 20), PERSISTENT)
        target = self.directory / "copy"
        backup = threading.Thread(target=back_up, args=(self.broker.data_dir, target))
        backup.start()
        while backup.is_alive() and not (target / "copied").exists():
            backup.join(0.001)
        self.broker.kill()
        backup.join()
        if (target / "copied").read_text() != "unfinished\n":
            self.skipTest("the backup was faster than the kill")
        done = subprocess.run([LEVERET, "serve", "--isolated", "--data-dir", target, "--set",
                               "listeners.tcp.default=127.0.0.1:0"],
                              capture_output=True, text=True, timeout=60)
        self.assertEqual(78, done.returncode)
        self.assertIn("interrupted backup", done.stderr)

    def test_a_copy_holds_what_was_confirmed(self):
        channel = open_channel(self.broker)
        channel.queue_declare("numbers", durable=True)
        channel.queue_declare("transient")
        channel.confirm_delivery()
        for number in range(2000):
            publish(channel, "numbers", number)
        for _ in range(500):
            channel.basic_get("numbers", auto_ack=True)
        publisher = Publisher(self.broker, "numbers", 2000)
        publisher.start()
        self.addCleanup(publisher.end)
        confirmed = publisher.confirmed
        target = self.directory / "copy"
        done = back_up(self.broker.data_dir, target)
        self.assertEqual(0, done.returncode, done.stderr)
        copy = Broker(target)
        self.addCleanup(copy.kill)
        copy.start()
        numbers = drain(copy, "numbers")
        self.assertEqual(list(range(500, 500 + len(numbers))), numbers)
        self.assertGreaterEqual(numbers[-1], confirmed - 1)
        with self.assertRaises(pika.exceptions.ChannelClosedByBroker):
            open_channel(copy).queue_declare("transient", passive=True)
        # It goes on as any other.
        self.assertEqual(0, copy.stop())
        copy.start()
        self.assertEqual([], drain(copy, "numbers"))

    def test_a_damaged_table_fails_the_backup(self):
        channel = open_channel(self.broker)
        channel.queue_declare("numbers", durable=True)
        channel.confirm_delivery()
        store = self.broker.data_dir / "store"
        number = 0
        while number < 2000 or not any(store.glob("*.sst")):
            publish(channel, "numbers", number)
            number += 1
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        table = max(store.glob("*.sst"), key=lambda path: path.stat().st_size)
        damage(table, 0)
        done = back_up(self.broker.data_dir, self.directory / "copy")
        self.assertNotEqual(0, done.returncode)
        cause = "is damaged: the block at offset 0" if has_bad_blocks() else "fails verification"
        self.assertIn(cause, done.stderr)
        self.assertEqual([], list((self.directory / "copy").iterdir()))

    @unittest.skipUnless(os.geteuid() == 0, "only root can drop capabilities")
    def test_the_parent_of_the_target_need_not_be_listable(self):
        self.broker.stop()
        self.broker.prefix = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        self.broker.start()
        parent = self.directory / "backups"
        (parent / "existing").mkdir(parents=True)
        parent.chmod(0o300)
        for name in "existing", "new":
            done = back_up(self.broker.data_dir, parent / name)
            self.assertEqual(0, done.returncode, done.stderr)
            self.assertTrue((parent / name / "copied").exists())

    def test_a_place_that_will_not_do_is_named(self):
        full = self.directory / "full"
        full.mkdir()
        (full / "mine").touch()
        for target, why in (
            (full, "'mine' is there"),
            (self.broker.data_dir / "in", "lies in the data directory itself"),
            (full / "mine" / "in", "Not a directory"),
        ):
            done = back_up(self.broker.data_dir, target)
            self.assertNotEqual(0, done.returncode)
            self.assertIn(why, done.stderr)
        self.assertEqual(["mine"], [path.name for path in full.iterdir()])


@needs_own_broker
class BackupOfAMemberTest(OperateCase):
    def test_a_copy_of_a_member_belongs_to_no_cluster(self):
        cluster = self.cluster()
        node, other = cluster.nodes[:2]
        channel = connect(node).channel()
        channel.confirm_delivery()
        channel.queue_declare("here", durable=True)
        connect(other).channel().queue_declare("there", durable=True)
        for number in range(10):
            publish(channel, "here", number)
        target = self.directory / "copy"
        done = back_up(node.data, target)
        self.assertEqual(0, done.returncode, done.stderr)
        copy = Broker(target)
        self.addCleanup(copy.kill)
        copy.start()
        self.assertEqual(list(range(10)), drain(copy, "here"))
        alone = open_channel(copy)
        alone.confirm_delivery()
        # Its messages stay at the other member.
        alone.queue_declare("there", durable=True, passive=True)
        publish(alone, "there", 1)
        copy.kill()
        copy.start()
        self.assertEqual([1], drain(copy, "there"))
        # The cluster has heard of nothing.
        cluster.await_members(3)


if __name__ == "__main__":
    unittest.main()
