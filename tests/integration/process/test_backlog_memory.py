"""Waiting messages neither keep the memory alarm on nor leak space in the scratch file."""

import os
import re
import select
import time
from contextlib import suppress
from itertools import islice
from pathlib import Path

import pika

import leveret_broker
from ctl_case import CtlCase
from host_faults import HostFaults
from kit_case import PERSISTENT, request
from leveret_broker import LEVERET, spawn
from management_api import basic
from polling import await_true, eventually
from raw_amqp import RawConnection, publish_bytes

# A connection fails if an alarm blocks it for this long.
BLOCKED_S = 60


class BacklogCase(CtlCase):
    settings = ("vm_memory_high_watermark.absolute=32MiB", "store.ballast_size=1MB")

    def setUp(self):
        super().setUp()
        if re.search("lib[at]san", Path(f"/proc/{self.broker.process.pid}/maps").read_text()):
            self.skipTest("a sanitizer changes the sizes")

    def channel(self):
        channel = self.connect(blocked_connection_timeout=BLOCKED_S).channel()
        channel.confirm_delivery()
        return channel

    def raw(self):
        raw = RawConnection(self.broker.host_port)
        raw.socket.settimeout(BLOCKED_S)
        self.addCleanup(raw.socket.close)
        return raw


class WithStore(BacklogCase):
    def assert_first_messages_are_paged_out(self, arguments, length=1):
        channel = self.channel()
        for queue in map(str, range(50)):
            channel.queue_declare(queue, durable=True, arguments=arguments)
            for _ in range(length):
                channel.basic_publish("", queue, bytes(900_000), PERSISTENT)
        self.assertEqual(bytes(900_000), channel.basic_get("0")[2])

    def test_the_first_messages_of_idle_queues_are_paged_out(self):
        self.assert_first_messages_are_paged_out({})

    def test_the_first_messages_of_queues_with_a_length_limit_are_paged_out(self):
        self.assert_first_messages_are_paged_out({"x-max-length": 1000})

    def test_a_second_message_does_not_keep_the_first_one_in_memory(self):
        self.assert_first_messages_are_paged_out({}, length=2)

    def fill_jobs(self, count, arguments):
        channel = self.channel()
        channel.queue_declare("jobs", durable=True, arguments=arguments)
        for _ in range(count):
            channel.basic_publish("", "jobs", bytes(100_000), PERSISTENT)
        return channel

    def test_the_backlog_of_a_priority_queue_is_paged_out_after_a_crash(self):
        channel = self.fill_jobs(400, {"x-max-priority": 5})
        channel.basic_get("jobs")
        channel.basic_publish("", "jobs", b"urgent",
                              pika.BasicProperties(delivery_mode=2, priority=5))
        self.broker.kill()
        self.broker.start()
        # The broker must read the whole backlog to find this message.
        self.assertEqual(b"urgent", self.channel().basic_get("jobs")[2])
        eventually(lambda: self.rows("list_queues", "messages_ram")[0]["messages_ram"],
                   lambda count: count < 300)

    def test_retries_stop_a_get_only_during_a_memory_alarm(self):
        channel = self.fill_jobs(150, {"x-queue-type": "quorum", "x-delayed-retry-type": "all",
                                       "x-delayed-retry-min": 3_600_000})
        self.ctl("set_vm_memory_high_watermark", "absolute", "64MiB")
        for _ in range(140):
            channel.basic_reject(channel.basic_get("jobs")[0].delivery_tag)
        self.ctl("set_vm_memory_high_watermark", "absolute", "10MiB")
        self.assertIsNone(channel.basic_get("jobs")[0])

    def test_an_overflow_makes_few_dead_letters_while_the_disk_hangs(self):
        def dead_letters():
            return {row["name"]: row["messages"] for row in self.rows("list_queues")}["dead"]

        self.fill_jobs(200, {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
        self.channel().queue_declare("dead", durable=True)
        self.broker.stop()
        faults = HostFaults(self.directory)
        self.broker.env = faults.environment
        self.broker.start()
        faults.set(hangs=True)
        self.addCleanup(faults.set)
        change = self.enterContext(spawn([LEVERET, "ctl", "--data-dir", self.broker.data_dir, "-q",
                                          "set_policy", "limit", "^jobs$", '{"max-length": 0}']))
        self.addCleanup(change.kill)
        eventually(dead_letters)
        time.sleep(0.5)  # No event shows that the overflow has paused.
        self.assertLess(dead_letters(), 100)
        faults.set(hangs=False)
        eventually(dead_letters, lambda count: count == 200)

    def test_delayed_retries_are_still_counted_after_a_restart(self):
        def delayed():
            return request(f"http://127.0.0.1:{self.broker.http_port}", "GET",
                           "/api/queues/%2F/jobs", None,
                           {"Authorization": basic("guest", "guest")})[1].get("messages_delayed")

        channel = self.channel()
        channel.queue_declare("jobs", durable=True, arguments={
            "x-queue-type": "quorum", "x-delayed-retry-type": "all",
            "x-delayed-retry-min": 3_600_000})
        for body in b"failing", b"next":
            channel.basic_publish("", "jobs", body, pika.BasicProperties(delivery_mode=2))
        channel.basic_reject(channel.basic_get("jobs")[0].delivery_tag)
        channel.connection.close()
        self.broker.stop()
        self.broker.settings += ["management.tcp.ip=127.0.0.1", "management.tcp.port=0"]
        self.broker.start()
        self.assertEqual(b"next", self.channel().basic_get("jobs", auto_ack=True)[2])
        await_true(lambda: delayed() == 1, delayed)

    def test_small_messages_do_not_pin_the_memory_of_a_busy_queue(self):
        self.channel().queue_declare("busy", arguments={"x-max-length": 1})
        raw = self.raw()
        raw.declare_queue("idle")
        for count in range(1, 801):
            raw.send(publish_bytes("", "busy", bytes(3000), persistent=False) * 20
                     + publish_bytes("", "idle", b"small", persistent=False))
            self.assertEqual(count, raw.message_count("idle"))

    def test_the_scratch_file_frees_its_pages_beside_an_idle_backlog(self):
        def fill(queues, count):
            for queue in queues:
                raw.declare_queue(queue, durable=False)
            for queue in queues * count:
                raw.send(publish_bytes("", queue, bytes(9000), persistent=False))
            raw.message_count(queues[0])

        def extents():
            count = offset = 0
            with open(scratch, "rb") as file, suppress(OSError):  # The last seek finds no data.
                while True:
                    offset = os.lseek(file.fileno(), offset, os.SEEK_DATA)
                    offset = os.lseek(file.fileno(), offset, os.SEEK_HOLE)
                    count += 1
            return count

        raw, scratch = self.raw(), self.broker.data_dir / "scratch"
        fill(["idle"], 700)
        await_true(scratch.exists, self.broker.log_text)
        queues = [f"busy{number}" for number in range(200)]
        fill(queues, 15)
        await_true(lambda: scratch.stat().st_size > 20_000_000, scratch.stat)
        channel = self.channel()
        for queue in queues:
            channel.queue_purge(queue)
        # A block that two pages share would remain as an extent of its own.
        await_true(lambda: scratch.stat().st_blocks * 512 < 9_000_000 and extents() < 50,
                   lambda: f"{extents()} extents in {scratch.stat().st_blocks} blocks")


class InMemory(BacklogCase):
    durable = False

    def test_a_worker_with_large_results_finishes_the_jobs_that_hold_the_alarm(self):
        worker = self.channel()
        worker.queue_declare("jobs")
        worker.queue_declare("results", arguments={"x-max-length": 1})
        producer = self.raw()
        producer.confirm_select()

        def has_alarm():
            return "memory alarm set" in self.broker.log_text()

        while not has_alarm():
            producer.send(publish_bytes("", "jobs", bytes(100_000)))
            while not has_alarm():
                if select.select([producer.socket], [], [], 0.05)[0]:
                    producer.read_frame()
                    break
        job = worker.basic_get("jobs")[0]
        worker.basic_publish("", "results", bytes(150_000))
        worker.basic_ack(job.delivery_tag)
        worker.basic_qos(prefetch_count=1)
        for job, _, _ in islice(worker.consume("jobs"), 3):
            worker.basic_publish("", "results", bytes(150_000))
            worker.basic_ack(job.delivery_tag)


if __name__ == "__main__":
    leveret_broker.main()
