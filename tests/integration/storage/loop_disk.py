"""A disk whose syncs fail: a loop device whose backing file has no room left.
LEVERET_FILE_SYSTEM chooses ext4, xfs or btrfs.

    sudo LEVERET=BINARY python3 loop_disk.py [--rounds 20] [--seed N]

Each round: a broker confirms messages until the disk fails it. It gets room
and goes on, or is killed and started again with the page cache
as it is, and confirms more. Then the page cache is lost, with a power failure
or without, and every message that was confirmed has to be
there. Needs root, losetup and mount; says so and exits with 77 where one of
them does not work.
"""

import argparse
import fcntl
import os
import random
import re
import struct
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import raw_amqp
import small_volume
from leveret_broker import Broker

MB = 1 << 20
SKIPPED = 77
QUEUE = "numbers"
KIND = small_volume.FILE_SYSTEM or "ext4"
# XFS needs this size.
DISK_MB = 300
# linux/ext4.h: EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH. XFS and btrfs
# have the same numbers.
SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = 2


def run(*command):
    return subprocess.run(
        [str(part) for part in command],
        check=True,
        text=True,
        capture_output=True,
    ).stdout.strip()


class Disk:
    """DIRECTORY/data, on a device that has only as much room as `leave_room`
    says."""

    def __init__(self, directory):
        self.host = directory / "host"
        self.data = directory / "data"
        self.device = None
        self.host.mkdir()
        self.data.mkdir()
        run(
            "mount",
            "-t",
            "tmpfs",
            "-o",
            f"size={DISK_MB + 16}M",
            "leveret-test",
            self.host,
        )
        image = self.host / "disk"
        with open(image, "wb") as file:
            for _ in range(DISK_MB):
                file.write(bytes(MB))
        self.device = run("losetup", "--find", "--show", image)
        # A write that has room for a part only counts as done: one page each.
        queue = Path("/sys/block") / Path(self.device).name / "queue"
        (queue / "max_sectors_kb").write_text("4")
        small_volume.make_file_system(KIND, self.device)
        self.mount()

    def trim(self):
        """What is there keeps its room, directories too; all other blocks have
        none from here on."""
        run("fstrim", self.data)

    def mount(self):
        run("mount", self.device, self.data)

    def lose_page_cache(self, power_failure):
        if power_failure:
            directory = os.open(self.data, os.O_RDONLY)
            fcntl.ioctl(directory, SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
            os.close(directory)
        run("umount", self.data)
        self.mount()

    def revive(self):
        """btrfs turns read-only when it cannot write its metadata."""
        if os.statvfs(self.data).f_flag & os.ST_RDONLY:
            self.lose_page_cache(power_failure=False)

    def leave_room(self, size):
        """For so many octets of new blocks; None = for all."""
        filler = self.host / "filler"
        filler.unlink(missing_ok=True)
        if size is None:
            return
        free = os.statvfs(self.host).f_bavail * os.statvfs(self.host).f_frsize
        with open(filler, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, max(free - size, 1))

    def close(self):
        for command in (
            ["umount", self.data],
            ["losetup", "--detach", self.device],
            ["umount", self.host],
        ):
            if None not in command:
                subprocess.run(command, check=False, capture_output=True)


class Numbers:
    """Publishes numbers with confirms; knows which were confirmed."""

    WINDOW = 100

    def __init__(self):
        self.sent = 0
        self.confirmed = set()

    def publish(self, broker, count):
        """Until so many are confirmed, or the connection breaks: then
        False."""
        try:
            raw = raw_amqp.RawConnection(broker.host_port)
            raw.declare_queue(QUEUE)
            raw.confirm_select()
            first = self.sent
            done = 0
            while done < count:
                while self.sent - first - done < self.WINDOW:
                    body = b"%010d" % self.sent + bytes(self.sent * 37 % 9000)
                    raw.send(raw_amqp.publish_bytes("", QUEUE, body))
                    self.sent += 1
                arguments = raw.expect(60, 80)
                tag = int.from_bytes(arguments[:8], "big")
                self.confirmed.update(
                    range(first + done, first + tag)
                    if arguments[8] & 1
                    else [first + tag - 1]
                )
                done = max(done, tag)
            raw.socket.close()
            return True
        except (OSError, AssertionError):
            return False

    def check(self, broker):
        """Takes everything out."""
        raw = raw_amqp.RawConnection(broker.host_port)
        raw.declare_queue(QUEUE)
        count = raw.message_count(QUEUE)
        raw.consume(QUEUE)
        found = set()
        for _ in range(count):
            delivery = raw.read_delivery()
            found.add(int(delivery.body[:10]))
            raw.ack(delivery.tag)
        raw.close()
        lost = self.confirmed - found
        print(f"{len(self.confirmed)} confirmed, {len(lost)} lost", flush=True)
        self.confirmed.clear()
        return not lost


WAITS = re.compile("nothing is confirmed until it has room|disk alarm set")


def await_failure(broker, publisher):
    """Until the broker waits for room, or has ended. True where it goes on by
    itself when there is room."""
    before = len(WAITS.findall(broker.log_text()))
    while broker.is_running():
        # What has been written to once needs no more room: all of it may fit.
        waits = len(WAITS.findall(broker.log_text())) > before
        if waits or not publisher.is_alive():
            return True
        time.sleep(0.01)
    return False


def play(disk, numbers, choice, broker):
    disk.leave_room(None)
    broker.start()
    numbers.publish(broker, choice.randrange(1, 500))
    disk.leave_room(choice.randrange(0, 6 * MB))
    publisher = threading.Thread(target=numbers.publish, args=(broker, 5_000))
    publisher.start()
    waits = await_failure(broker, publisher)
    goes_on = waits and choice.random() < 0.5
    if not goes_on:
        broker.kill()
    disk.leave_room(None)
    publisher.join()
    print(
        f"{len(numbers.confirmed)} confirmed, then the broker",
        "went on" if goes_on else "was killed" if waits else "ended",
        flush=True,
    )
    if not goes_on:
        disk.revive()
        broker.start()
    numbers.publish(broker, choice.randrange(1, 2_000))
    broker.kill()
    disk.lose_page_cache(power_failure=choice.random() < 0.5)
    try:
        broker.start()
    except RuntimeError as refused:
        print(refused)
        return False
    kept = numbers.check(broker)
    if broker.stop() != 0:
        raise RuntimeError(broker.log_text())
    return kept


def enter_namespace():
    """What others unshare meanwhile would go on to hold the disk."""
    command = ["unshare", "--mount", "--propagation", "private"]
    if (
        "LEVERET_LOOP_DISK" in os.environ
        or subprocess.run([*command, "true"]).returncode != 0
    ):
        return
    os.environ["LEVERET_LOOP_DISK"] = "private"
    os.execvp(command[0], [*command, sys.executable, *sys.orig_argv[1:]])


def main():
    enter_namespace()
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument(
        "--seed", type=int, default=random.SystemRandom().randrange(2**32)
    )
    arguments = parser.parse_args()
    print(f"--seed {arguments.seed}", flush=True)
    choice = random.Random(arguments.seed)
    with tempfile.TemporaryDirectory(prefix="leveret-loop-") as directory:
        disk = None
        try:
            disk = Disk(Path(directory))
        except (OSError, subprocess.CalledProcessError) as error:
            print(
                f"SKIPPED: no loop device here: {error} "
                f"{getattr(error, 'stderr', '')}"
            )
            subprocess.run(
                ["umount", f"{directory}/host"],
                check=False,
                capture_output=True,
            )
            return SKIPPED
        try:
            broker = Broker(
                disk.data / "leveret",
                ["journal.size=16MB", "disk_free_limit.absolute=1MB"],
                log_path=Path(directory) / "log",
            )
            numbers = Numbers()
            broker.start()
            numbers.publish(broker, 5_000)
            broker.kill()
            disk.trim()
            kept = all(
                play(disk, numbers, choice, broker)
                for _ in range(arguments.rounds)
            )
        finally:
            disk.close()
    return 0 if kept else 1


if __name__ == "__main__":
    sys.exit(main())
