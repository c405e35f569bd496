"""Disk alarms, reclaimed space, the reserve and the scratch file, on one node and on followers."""

import contextlib
import os
import struct
import subprocess
import time

import pika

import leveret_broker
import raw_amqp
import released
import small_volume
from cluster_nodes import Cluster, OperateCase
from disk_damage import damage, has_bad_blocks
from leveret_broker import LEVERET, BrokerCase, needs_own_broker
from polling import await_true

MB = 1 << 20
BODY_BYTES = 100_000


def publish(broker, bodies, queue="q"):
    raw = raw_amqp.RawConnection(broker.host_port)
    raw.declare_queue(queue)
    raw.confirm_select()
    for body in bodies:
        raw.send(raw_amqp.publish_bytes("", queue, body))
        raw.expect(60, 80)
    raw.close()


def consume(broker, count, queue="q"):
    """Yields and acknowledges so many bodies."""
    raw = raw_amqp.RawConnection(broker.host_port)
    with raw.socket:
        raw.qos(10)
        raw.consume(queue)
        for _ in range(count):
            delivery = raw.read_delivery()
            yield delivery.body
            raw.ack(delivery.tag)
        raw.close()


def random_bodies(count):
    """RocksDB cannot compress them."""
    return [os.urandom(BODY_BYTES) for _ in range(count)]


def table_bytes(data_dir):
    total = 0
    for table in data_dir.glob("store/*.sst"):
        try:
            total += table.stat().st_size
        except FileNotFoundError:
            pass  # A compaction has removed it.
    return total


def mount(case, directory, options, kind="tmpfs"):
    if reason := small_volume.lacks(kind):
        case.skipTest(reason)
    volume = small_volume.SmallVolume(directory, options, kind)
    case.addCleanup(volume.close)
    return volume


@needs_own_broker
class Scratch(BrokerCase):
    durable = True
    settings = ("vm_memory_high_watermark.absolute=200MB",)

    def fill_scratch(self, bodies):
        raw = raw_amqp.RawConnection(self.broker.host_port)
        raw.declare_queue("q")
        for body in bodies:
            raw.send(raw_amqp.publish_bytes("", "q", bytes(BODY_BYTES), persistent=False)
                     + raw_amqp.publish_bytes("", "q", body))
        raw.close()
        scratch = self.broker.data_dir / "scratch"
        await_true(lambda: scratch.exists() and scratch.stat().st_size > 2 * MB,
                   self.broker.log_text)
        return scratch

    def test_a_page_that_can_be_read_again_loses_nothing(self):
        scratch = self.fill_scratch(random_bodies(200))
        block = scratch.read_bytes()[MB:MB + 4096]
        damage(scratch, MB)
        count = 0
        with pika.BlockingConnection(pika.URLParameters(self.broker.url)) as connection:
            channel = connection.channel()
            with self.assertRaisesRegex(pika.exceptions.ChannelClosed, "damaged messages"):
                while channel.basic_get("q", auto_ack=True)[2]:
                    count += 1
        with open(scratch, "r+b", buffering=0) as file:
            os.pwrite(file.fileno(), block, MB)
        subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir,
                        "discard_damaged_messages"], check=True, capture_output=True)
        self.assertEqual(400 - count, len(list(consume(self.broker, 400 - count))))

    def test_a_damaged_page_stops_only_its_queue_and_a_restart_has_the_persistent_messages(self):
        bodies = random_bodies(200)
        damage(self.fill_scratch(bodies), MB)
        received = set()
        with pika.BlockingConnection(pika.URLParameters(self.broker.url)) as connection:
            channel = connection.channel()
            with self.assertRaisesRegex(pika.exceptions.ChannelClosed, "damaged messages"):
                while body := channel.basic_get("q", auto_ack=True)[2]:
                    received.add(body)
            cause = "Input/output error" if has_bad_blocks() else "has a wrong checksum"
            self.assertIn(cause, self.broker.log_text())
            channel = connection.channel()
            channel.queue_declare("other", durable=True)
            channel.basic_publish("", "other", b"works")
            self.assertEqual(b"works", channel.basic_get("other", auto_ack=True)[2])
        self.broker.stop()
        self.broker.start()
        raw = raw_amqp.RawConnection(self.broker.host_port)
        left = raw.message_count("q")
        raw.close()
        received.update(consume(self.broker, left))
        self.assertTrue(received - {bytes(BODY_BYTES)} == set(bodies))


@needs_own_broker
class Reserve(BrokerCase):
    durable = True

    def test_an_empty_data_directory_is_small_and_the_ballast_grows_with_the_data(self):
        data = self.broker.data_dir
        ballast = data / "ballast"
        publish(self.broker, [b"small"])
        await_true(lambda: ballast.exists() and ballast.stat().st_size > 0, self.broker.log_text)
        self.assertLess(sum(path.stat().st_blocks * 512 for path in data.rglob("*")), 100e6)
        before = ballast.stat().st_size
        publish(self.broker, random_bodies(100))
        await_true(lambda: ballast.stat().st_size > before, self.broker.log_text)

    def test_the_key_limits_the_ballast_of_an_existing_directory(self):
        ballast = self.broker.data_dir / "ballast"
        await_true(lambda: ballast.exists() and ballast.stat().st_size > 0, self.broker.log_text)
        self.assertEqual(0, self.broker.stop())
        self.broker.settings.append("store.ballast_size=1MiB")
        self.broker.start()
        publish(self.broker, random_bodies(100))
        self.assertEqual(MB, ballast.stat().st_size)

    def test_a_ballast_that_a_copy_has_made_sparse_is_allocated_again(self):
        ballast = self.broker.data_dir / "ballast"
        self.assertEqual(0, self.broker.stop())
        with open(ballast, "wb") as file:
            file.truncate(16 * MB)
        self.broker.start()
        await_true(lambda: ballast.exists() and ballast.stat().st_blocks * 512 >= 16 * MB,
                   self.broker.log_text)
        self.assertNotIn("occupies no blocks", self.broker.log_text())

    def test_a_file_system_that_cannot_reserve_space_causes_a_warning(self):
        self.assertEqual(0, self.broker.stop())
        library = self.directory / "no_fallocate.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library,
                        released.HERE / "no_fallocate.c"], check=True)
        self.broker.data_dir = self.directory / "other"
        self.broker.env = {"LD_PRELOAD": str(library)}
        self.broker.start().await_log("occupies no blocks")


@needs_own_broker
class Reclaim(BrokerCase):
    durable = True
    settings = ("journal.size=8MB",)

    def await_tables(self, condition):
        await_true(lambda: condition(table_bytes(self.broker.data_dir)), self.broker.log_text)

    def test_every_backlog_is_reclaimed_even_if_the_broker_is_killed_when_it_is_empty(self):
        bodies = random_bodies(200)
        for killed in (False, True, False):
            publish(self.broker, bodies)
            self.await_tables(lambda size: size > 8 * MB)
            self.assertTrue(bodies == list(consume(self.broker, len(bodies))))
            if killed:
                self.broker.kill()
                self.broker.start()
            self.await_tables(lambda size: size < 5 * MB)

    def test_a_backlog_that_never_empties_is_reclaimed_also_after_a_kill(self):
        bodies = random_bodies(400)
        publish(self.broker, bodies)
        self.await_tables(lambda size: size > 28 * MB)
        self.assertTrue(bodies[:200] == list(consume(self.broker, 200)))
        self.await_tables(lambda size: size < 22 * MB)
        self.assertTrue(bodies[200:380] == list(consume(self.broker, 180)))
        self.broker.kill()
        self.broker.start()
        self.await_tables(lambda size: size < 3 * MB)
        self.assertTrue(bodies[380:] == list(consume(self.broker, 20)))


@needs_own_broker
class SimulatedDays(BrokerCase):
    """The wall clock advances by days, and each step adds a little to a backlog."""

    durable = True
    settings = ("journal.size=8MB", "store.ballast_size=1MB")
    STEPS = 8

    def new_broker(self):
        self.step_file = self.directory / "step"
        self.step_file.write_bytes(bytes(8))
        self.broker_env = {**released.clock_at(int(time.time()), self.directory),
                           "LEVERET_CLOCK_STEP": str(self.step_file)}
        return super().new_broker()

    def written_bytes(self):
        with open(f"/proc/{self.broker.process.pid}/io", encoding="ascii") as counters:
            return int(dict(line.split(": ") for line in counters)["wchar"])

    def test_old_messages_are_not_written_again(self):
        publish(self.broker, random_bodies(600))
        # After a restart the backlog is not paged out again, and no flush of it is pending.
        self.assertEqual(0, self.broker.stop())
        sizes = [table.stat().st_size for table in self.broker.data_dir.glob("store/*.sst")]
        unmerged = sum(size for size in sizes if size < 8 * MB)
        self.broker.start()
        before = self.written_bytes()
        for step in range(1, self.STEPS + 1):
            # The steps exceed RocksDB's default age of 30 days for a compaction.
            with open(self.step_file, "r+b") as file:
                file.write(struct.pack("q", step * 40 * 86_400))
            publish(self.broker, random_bodies(25))
        stored = self.STEPS * 25 * BODY_BYTES
        written = self.written_bytes() - before
        print(f"{written / stored:.1f} bytes written per byte stored")
        # A message goes to the journal and to a table. A small table is merged once, at any time.
        self.assertLess(written, 3.5 * stored + unmerged)


@needs_own_broker
class SmallVolume(BrokerCase):
    durable = True
    settings = ("journal.size=8MB", "disk_free_limit.absolute=10MB", "sqs.tcp.port=0")

    def new_broker(self):
        self.volume = mount(self, self.directory / "data", "100m,nr_inodes=200")
        return super().new_broker()

    def test_the_disk_alarm_needs_no_amqp_client(self):
        self.volume.fill(keep=5 * MB)
        self.broker.await_log("disk alarm set")
        self.volume.free()
        self.broker.await_log("disk alarm cleared")

    def await_in_alarm(self, condition, explain):
        """Keeps the free space just below the limit, even if a compaction frees some meanwhile."""
        await_true(lambda: self.volume.fill(keep=11 * MB) or condition(), explain)

    def test_a_disk_alarm_frees_a_small_share_of_each_table(self):
        for _ in range(40):
            for queue in "abcdef":
                publish(self.broker, random_bodies(1), queue)
        await_true(lambda: table_bytes(self.broker.data_dir) > 12 * MB, self.broker.log_text)
        self.await_in_alarm(lambda: "disk alarm set" in self.broker.log_text(),
                            self.broker.log_text)
        # The alarm moves the journal's messages to the tables, which would hide what is freed.
        self.await_in_alarm(lambda: table_bytes(self.broker.data_dir) > 240 * BODY_BYTES - MB,
                            self.broker.log_text)
        for verb, queue in (("purge_queue", "b"), ("delete_queue", "c")):
            before = table_bytes(self.broker.data_dir)
            subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, verb, queue],
                           check=True, capture_output=True)
            self.await_in_alarm(lambda: table_bytes(self.broker.data_dir) < before - MB,
                                lambda: f"{verb} frees nothing of {before} bytes")

    def test_a_broker_starts_without_free_inodes(self):
        bodies = random_bodies(150)
        publish(self.broker, bodies)
        await_true(lambda: table_bytes(self.broker.data_dir) > 0, self.broker.log_text)
        self.assertEqual(0, self.broker.stop())
        for number in range(os.statvfs(self.volume.directory).f_favail):
            (self.volume.directory / f"other-{number}").touch()
        doctor = subprocess.run([LEVERET, "doctor", "--data-dir", self.broker.data_dir, "--set",
                                 "listeners.tcp.default=127.0.0.1:0"],
                                capture_output=True, text=True, check=False)
        self.assertIn("no inodes", doctor.stdout)
        self.broker.start()
        self.broker.await_log("has 0 free inodes")
        self.assertTrue(bodies == list(consume(self.broker, len(bodies))))


@needs_own_broker
class FullBtrfs(BrokerCase):
    """A copy-on-write file system needs space even to overwrite a file."""

    durable = True
    settings = ("journal.size=8MB",)

    def new_broker(self):
        mount(self, self.directory / "data", "300m", "btrfs")
        return super().new_broker()

    def test_a_broker_starts_and_its_backlog_can_be_consumed(self):
        bodies = random_bodies(120)
        publish(self.broker, bodies)
        for part, end in ((bodies[:60], self.broker.stop), (bodies[60:], self.broker.kill)):
            end()
            with open(self.broker.data_dir / "filler", "ab") as filler:
                for size in (16 * MB, MB, 4096):
                    with contextlib.suppress(OSError):
                        while True:
                            os.posix_fallocate(filler.fileno(), filler.seek(0, os.SEEK_END), size)
            self.broker.start()
            self.assertTrue(part == list(consume(self.broker, len(part))))


@needs_own_broker
class Followers(OperateCase):
    def test_a_follower_without_clients_raises_its_alarm_and_reclaims_its_space(self):
        cluster = Cluster(self.directory, 3, 3, replicate=None)
        first, _, follower = cluster.nodes
        volume = mount(self, follower.data, "100m")
        self.addCleanup(cluster.close)
        cluster.discovery += ["journal.size=8MB", "disk_free_limit.absolute=10MB"]
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()

        def sizes():
            return [table_bytes(node.data) for node in cluster.nodes]

        def is_alarmed_after_filling():
            # The follower may still free files, so one filling is not always enough.
            volume.fill(keep=9 * MB)
            return "disk alarm set" in follower.log()

        publish(first.broker, random_bodies(300))
        await_true(lambda: min(sizes()) > 18 * MB, sizes)
        # The alarm starts below 13 MB, and only the space of the backlog can end it.
        await_true(is_alarmed_after_filling, follower.log)
        self.assertEqual(300, sum(1 for _ in consume(first.broker, 300)))
        await_true(lambda: max(sizes()) < 2 * MB, sizes)
        follower.await_log("disk alarm cleared")
        publish(first.broker, [b"confirmed"])

        # A restart of any member makes the follower write its file cluster/node.
        volume.fill()
        for node in cluster.nodes[1:]:
            self.assertEqual(0, node.stop())
            volume.fill()
            cluster.start([node])
            node.await_ready()
        cluster.await_members(3)


if __name__ == "__main__":
    leveret_broker.main()
