"""Blocks that the kernel really cannot read, and the space that rewritten tables take on btrfs."""

import os
import re
import subprocess
from pathlib import Path

import pika

import leveret_broker
import small_volume
from disk_damage import BLOCK_BYTES
from file_faults import body_of, ctl, publish, take_all
from leveret_broker import BrokerCase, needs_own_broker
from polling import await_true

MB = 1 << 20


@needs_own_broker
class Btrfs(BrokerCase):
    durable = True
    settings = ("journal.size=4MB", "store.ballast_size=4MB", "disk_free_limit.absolute=1MB")

    def new_broker(self):
        if reason := small_volume.lacks("btrfs"):
            self.skipTest(reason)
        self.volume = small_volume.SmallVolume(self.directory / "data", "200m", "btrfs")
        self.addCleanup(self.volume.close)
        return super().new_broker()

    def sync(self):
        subprocess.run(["sync", "--file-system", self.volume.directory], check=True)

    def spoil(self, pattern, number):
        """Flips a bit of the message on the device, so that btrfs fails its block with EIO."""
        self.sync()
        part = body_of(number)[20_000:20_032]
        path, = [one for one in self.broker.data_dir.glob(pattern) if part in one.read_bytes()]
        with open(self.volume.image, "r+b", buffering=0) as image:
            for start in range(0, image.seek(0, os.SEEK_END), 8 * MB):
                for found in re.finditer(re.escape(part), os.pread(image.fileno(), 8 * MB, start)):
                    os.pwrite(image.fileno(), bytes([part[0] ^ 1]), start + found.start())
        with open(path, "rb") as file:
            at = file.read().find(part)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            self.assertRaises(OSError, os.pread, file.fileno(), BLOCK_BYTES, at)

    def tables(self):
        done = subprocess.run(["find", self.broker.data_dir / "store", "-name", "*.sst", "-printf",
                               "%s\n"], capture_output=True, text=True)
        return sum(map(int, done.stdout.split()))

    def test_a_block_of_a_table_costs_one_message(self):
        publish(self.broker, range(100))
        await_true(lambda: self.tables() > 3 * MB, self.broker.log_text)
        self.broker.stop()
        self.spoil("store/*.sst", 10)
        numbers = []
        self.assertRaises(pika.exceptions.ChannelClosed, take_all, self.broker.start(), numbers)
        self.broker.await_log("cannot be read (Input/output error)")
        ctl(self.broker.data_dir, "discard_damaged_messages").check_returncode()
        self.assertEqual([*range(10), *range(11, 100)], take_all(self.broker, numbers))

    def test_a_block_of_the_journal_costs_one_commit(self):
        publish(self.broker, range(4))
        self.broker.stop()
        self.spoil("journal/segment-*", 2)
        with self.assertRaises(RuntimeError) as refused:
            self.broker.start()
        Path(re.search(r"create the empty file (\S+)", str(refused.exception))[1]).touch()
        self.broker.start().stop()
        numbers = []
        self.broker.start()
        ctl(self.broker.data_dir, "discard_damaged_messages").check_returncode()
        self.assertEqual([0, 1, 3], take_all(self.broker, numbers))

    def test_a_purge_frees_the_space_by_which_the_tables_shrink(self):
        def free():
            self.sync()
            status = os.statvfs(self.volume.directory)
            return status.f_bavail * status.f_frsize

        for first in range(0, 300, 6):
            publish(self.broker, range(first, first + 3), "kept")
            publish(self.broker, range(first + 3, first + 6), "purged")
        await_true(lambda: self.tables() > 24 * MB, self.broker.log_text)
        self.broker.stop()
        tables, before = self.tables(), free()
        self.broker.start()
        ctl(self.broker.data_dir, "purge_queue", "purged").check_returncode()
        await_true(lambda: self.tables() < tables - 10 * MB, self.tables)
        await_true(lambda: free() > before + 8 * MB, lambda: f"{free() - before} bytes are freed")


if __name__ == "__main__":
    leveret_broker.main()
