"""A data volume on which nothing is free: a tmpfs, which only root may mount
(skipped aloud for others)."""

import itertools
import json
import os
import subprocess
import threading
import time
import unittest
from contextlib import suppress

import pika

import file_faults
import raw_amqp
import small_volume
from cluster_nodes import hang_up
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from polling import await_true
from released import clock_at

JOB = bytes(100_000)


@needs_own_broker
class VolumeCase(BrokerCase):
    durable = True
    size = "160m"
    settings = ("journal.size=16MB", "disk_free_limit.absolute=1MB")

    def new_broker(self):
        if reason := small_volume.lacks():
            self.skipTest(reason)
        # Cleanups run in reverse order, so the broker stops before its volume goes.
        self.volume = small_volume.SmallVolume(self.directory / "data", self.size)
        self.addCleanup(self.volume.close)
        return super().new_broker()

    def used_bytes(self):
        volume = os.statvfs(self.volume.directory)
        return (volume.f_blocks - volume.f_bavail) * volume.f_frsize

    def channel(self):
        connection = pika.BlockingConnection(pika.URLParameters(self.url))
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def start_worker(self, queue, target, expired_body):
        """Returns a busy worker. Its next job is followed by expired messages and more jobs."""
        channel = self.channel()
        channel.queue_declare(queue, durable=True, arguments={
            "x-dead-letter-exchange": "", "x-dead-letter-routing-key": target})
        job = (JOB, file_faults.PERSISTENT)
        expired = (expired_body, pika.BasicProperties(delivery_mode=2, expiration="1"))
        for message in [job] * 2 + [expired] * 3 + [job] * 12:
            channel.basic_publish("", queue, *message)
        worker = raw_amqp.RawConnection(self.broker.host_port)
        self.addCleanup(worker.socket.close)
        worker.socket.settimeout(120)
        worker.qos(1)
        worker.consume(queue)
        worker.read_delivery()
        return worker

    def assert_work_continues(self, worker):
        for tag in range(1, 6):
            worker.ack(tag)
            body = worker.read_delivery().body
        self.assertEqual(JOB, body)


class VolumeWithoutSize(VolumeCase):
    size = "0"
    settings = ("journal.size=16MB", "disk_free_limit.absolute=0")

    def test_dead_letters_do_not_wait_for_free_space(self):
        file_faults.publish(self.broker, range(12), "dead")
        self.assert_work_continues(self.start_worker("work", "dead", bytes(2_000_000)))


class StatedSize(VolumeCase):
    size = "2g"
    settings = ("store.volume_size=64MiB", "disk_free_limit.absolute=1MB")

    def fill(self):
        """Publishes to "q" until the alarm, and returns the number of confirmed messages."""
        parameters = pika.URLParameters(self.url)
        parameters.blocked_connection_timeout = 0.1
        channel = pika.BlockingConnection(parameters).channel()
        channel.confirm_delivery()
        channel.queue_declare("q", durable=True)
        count = 0
        with suppress(pika.exceptions.ConnectionBlockedTimeout):
            while count < 1000:
                channel.basic_publish("", "q", file_faults.body_of(count), file_faults.PERSISTENT)
                count += 1
        return count

    def test_the_data_stays_within_it_and_a_purge_ends_the_alarm(self):
        self.assertGreater(self.fill(), 300)
        self.assertLess(self.used_bytes(), 64 << 20)
        self.assertEqual(0, file_faults.ctl(self.volume.directory, "purge_queue", "q").returncode)
        file_faults.publish(self.broker, range(200))

    def test_a_worker_turns_a_full_volume_of_jobs_into_results(self):
        count = self.fill()
        # The alarm lasts, however much the worker frees.
        file_faults.ctl(self.volume.directory, "set_disk_free_limit", "1GB")
        channel = self.channel()
        channel.queue_declare("results", durable=True)
        channel.basic_qos(prefetch_count=5)
        for method, _, body in itertools.islice(channel.consume("q"), count):
            channel.basic_publish("", "results", body, file_faults.PERSISTENT)
            channel.basic_ack(method.delivery_tag)
        self.assertEqual(list(range(count)), file_faults.take_all(self.broker, [], "results"))


class QuietBroker(VolumeCase):
    size = "2g"
    settings = ("journal.size=128MiB", "store.ballast_size=4MiB")

    def test_it_gives_back_the_space_of_a_deleted_queue(self):
        file_faults.publish(self.broker, range(600))
        self.assertGreater(self.used_bytes(), 60_000_000)
        self.assertEqual(0, file_faults.ctl(self.volume.directory, "delete_queue", "q").returncode)
        await_true(lambda: self.used_bytes() < 40 << 20, self.used_bytes)


class FullDisk(VolumeCase):
    def publish(self, count):
        raw = raw_amqp.RawConnection(self.broker.host_port)
        raw.declare_queue(self.name)
        raw.confirm_select()
        for _ in range(count):
            raw.send(raw_amqp.publish_bytes("", self.name, bytes(10_000)))
            raw.expect(60, 80)
        raw.close()

    def take(self, count):
        """Gets and acknowledges so many; what is left."""
        raw = raw_amqp.RawConnection(self.broker.host_port)
        raw.qos(count)
        raw.consume(self.name)
        for _ in range(count):
            tag = raw.read_delivery().tag
        raw.ack(tag, multiple=True)
        raw.close()
        raw = raw_amqp.RawConnection(self.broker.host_port)
        left = raw.message_count(self.name)
        raw.close()
        return left

    def test_starts_and_acks_go_on_and_publishers_when_there_is_room(self):
        total = 5_000
        self.publish(total)
        for start in range(7):
            self.volume.fill()
            self.take(100)
            if start % 2 == 0:
                self.broker.kill()
            else:
                self.assertEqual(0, self.broker.stop())
            self.volume.fill()
            self.broker.start()
        self.assertEqual(total - 800, self.take(100))
        publisher = threading.Thread(target=self.publish, args=(100,))
        publisher.start()
        self.broker.await_log("disk alarm set")
        self.volume.free()
        publisher.join()
        self.assertEqual(total - 800, self.take(100))

    def fill_until_alarm(self):
        """One filling may not do, because a retirement that is under way frees its segments."""
        def has_alarm():
            self.volume.fill()
            return "disk alarm set" in self.broker.log_text()

        await_true(has_alarm, self.broker.log_text)

    def keep_full(self):
        """Takes all space that the broker frees, as a neighbour's growing log would."""
        ended = threading.Event()

        def fill():
            while not ended.wait(0.005):
                self.volume.fill()

        neighbour = threading.Thread(target=fill)
        neighbour.start()
        self.addCleanup(neighbour.join)
        self.addCleanup(ended.set)

    def test_a_backup_is_whole_while_a_neighbour_keeps_the_volume_full(self):
        self.publish(3_000)
        self.keep_full()
        self.broker.await_log("disk alarm set")
        # The alarm starts a retirement, which by then usually waits for space.
        time.sleep(0.5)
        backup = self.directory / "backup"
        subprocess.run([LEVERET, "ctl", "--data-dir", self.volume.directory, "backup", backup],
                       check=True, timeout=120)
        restored = Broker(backup)
        restored.start()
        self.addCleanup(restored.kill)
        self.broker = restored
        self.assertEqual(0, self.take(3_000))

    def ctl(self, *words):
        done = file_faults.ctl(self.volume.directory, "-t", "60", *words)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout

    def test_a_purge_frees_the_tables_while_a_neighbour_keeps_the_volume_full(self):
        def table_bytes():
            total = 0
            for table in self.volume.directory.glob("store/*.sst"):
                with suppress(FileNotFoundError):
                    total += table.stat().st_size
            return total

        file_faults.publish(self.broker, range(400))
        await_true(lambda: table_bytes() > 20_000_000, table_bytes)
        self.broker.stop()
        self.broker.start()
        self.keep_full()
        self.broker.await_log("disk alarm set")
        # The store must not give its ballast to the neighbour in this time.
        time.sleep(2)
        self.ctl("purge_queue", "q")
        await_true(lambda: table_bytes() < 10_000_000, self.broker.log_text)

    def test_a_long_move_fails_and_finishes_when_there_is_space(self):
        file_faults.publish(self.broker, [], "target")
        file_faults.publish(self.broker, range(100))
        self.fill_until_alarm()
        move = ("move_messages", "q", "target")
        failed = file_faults.ctl(self.volume.directory, "-t", "30", *move)
        self.assertEqual(69, failed.returncode, failed.stderr)
        self.assertIn("low on disk", failed.stderr)
        self.volume.free()
        self.ctl(*move)
        listing = self.ctl("-q", "list_queues", "name", "messages").splitlines()
        self.assertIn("target\t100", listing)

    def limit_queue(self, limit):
        self.ctl("set_policy", "limit", "^q$", json.dumps(
            {**limit, "dead-letter-exchange": "", "dead-letter-routing-key": "dead"}))

    def assert_purges_end(self, queues=("q", "dead")):
        # The dead letters must not use up the ballast in this time.
        time.sleep(2)
        for queue in queues:
            self.ctl("purge_queue", queue)

    def test_an_overflowing_backlog_leaves_room_for_a_purge(self):
        file_faults.publish(self.broker, [], "dead")
        file_faults.publish(self.broker, range(600))
        self.fill_until_alarm()
        self.limit_queue({"max-length": 1})
        self.assert_purges_end()

    def test_a_backlog_that_has_expired_during_a_stop_leaves_room_for_a_purge(self):
        self.limit_queue({"message-ttl": 600_000})
        file_faults.publish(self.broker, [], "dead")
        file_faults.publish(self.broker, range(600))
        self.broker.stop()
        self.volume.fill(keep=5_000_000)
        self.broker.env = clock_at(int(time.time()) + 3600, self.directory)
        self.broker.start()
        self.assert_purges_end()

    def publish_backlog(self, exchange, **properties):
        with pika.BlockingConnection(pika.URLParameters(self.url)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for number in range(400):
                channel.basic_publish(exchange, "q", file_faults.body_of(number),
                                      pika.BasicProperties(delivery_mode=2, **properties))

    def test_a_backlog_that_expires_behind_a_busy_consumer_leaves_room_for_a_purge(self):
        self.limit_queue({})
        file_faults.publish(self.broker, [], "dead")
        # The backlog can expire only after these two messages have been delivered.
        file_faults.publish(self.broker, range(2))
        self.publish_backlog("", expiration="1")
        worker = raw_amqp.RawConnection(self.broker.host_port)
        self.addCleanup(worker.socket.close)
        worker.qos(1)
        worker.consume("q")
        job = worker.read_delivery()
        self.fill_until_alarm()
        worker.ack(job.tag)
        self.assert_purges_end()

    def test_due_delayed_messages_leave_room_for_a_purge(self):
        with pika.BlockingConnection(pika.URLParameters(self.url)) as connection:
            channel = connection.channel()
            channel.exchange_declare("later", "x-delayed-message", durable=True,
                                     arguments={"x-delayed-type": "fanout"})
            channel.queue_declare("q", durable=True)
            channel.queue_bind("q", "later")
        self.publish_backlog("later", headers={"x-delay": 600_000})
        self.broker.stop()
        self.volume.fill()
        self.broker.env = clock_at(int(time.time()) + 3600, self.directory)
        self.broker.start()
        self.assert_purges_end(["q"])

    def test_an_overflow_into_many_queues_leaves_room_for_a_purge(self):
        channel = self.channel()
        channel.queue_declare("q", durable=True, arguments={"x-dead-letter-exchange": ""})
        channel.queue_bind("q", "amq.fanout")
        for number in range(60):
            channel.queue_declare(str(number), durable=True)
            for _ in range(10):
                channel.basic_publish("amq.fanout", str(number), file_faults.body_of(number),
                                      file_faults.PERSISTENT)
        self.fill_until_alarm()
        self.ctl("set_policy", "limit", "^q$", '{"max-length": 1}')
        self.assert_purges_end(["q"])

    def test_two_queues_that_dead_letter_to_each_other_still_deliver(self):
        # An orderly stop could wait for disk space.
        self.addCleanup(self.broker.kill)
        workers = [self.start_worker("work", "retry", b"small"),
                   self.start_worker("retry", "work", b"small")]
        file_faults.publish(self.broker, [], "dead")
        file_faults.publish(self.broker, range(400))
        self.keep_full()
        self.broker.await_log("disk alarm set")
        self.limit_queue({"max-length": 1})
        # The overflow uses up the space for dead letters in this time.
        time.sleep(3)
        for worker in workers:
            self.assert_work_continues(worker)


if __name__ == "__main__":
    unittest.main(verbosity=2)
