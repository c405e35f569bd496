"""A data volume on which nothing is free: a tmpfs, which only root may mount
(skipped aloud for others)."""

import subprocess
import threading
import time
import unittest

import raw_amqp
import small_volume
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker

SIZE_MB = 160


@needs_own_broker
class FullDisk(BrokerCase):
    durable = True
    settings = ("journal.size=16MB", "disk_free_limit.absolute=1MB")

    def new_broker(self):
        if reason := small_volume.lacks():
            self.skipTest(reason)
        # Cleanups run in reverse order, so the broker stops before its volume goes.
        self.volume = small_volume.SmallVolume(self.directory / "data", f"{SIZE_MB}m")
        self.addCleanup(self.volume.close)
        return super().new_broker()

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


if __name__ == "__main__":
    unittest.main(verbosity=2)
