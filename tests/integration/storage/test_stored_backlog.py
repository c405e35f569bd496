"""A persistent backlog takes its own size on disk, and is read back from there."""

import os

import pika

import leveret_broker
from leveret_broker import BrokerCase, needs_own_broker
from polling import await_true

BODY_BYTES = 20_000
COUNT = 1500


@needs_own_broker
class StoredBacklog(BrokerCase):
    durable = True
    settings = ("vm_memory_high_watermark.absolute=128MiB", "journal.size=8MB")

    def connect(self):
        connection = pika.BlockingConnection(pika.URLParameters(self.broker.url))
        self.addCleanup(lambda: connection.is_open and connection.close())
        return connection.channel()

    def fill(self, channel, exchange):
        """Returns the bodies, whose priorities are 0, 1 and 2 in turn."""
        bodies = [os.urandom(BODY_BYTES) for _ in range(COUNT)]
        for number, body in enumerate(bodies):
            channel.basic_publish(exchange, "q", body,
                                  pika.BasicProperties(delivery_mode=2, priority=number % 3))
        channel.connection.close()
        self.assertFalse((self.broker.data_dir / "scratch").exists())
        return bodies

    def take(self, queue, count):
        channel = self.connect()
        bodies = [channel.basic_get(queue, auto_ack=True)[2] for _ in range(count)]
        channel.connection.close()
        return bodies

    def test_priorities_hold_before_and_after_a_restart(self):
        channel = self.connect()
        channel.queue_declare("q", durable=True, arguments={"x-max-priority": 5})
        bodies = self.fill(channel, "")
        received = self.take("q", COUNT // 2)
        self.assertEqual(0, self.broker.stop())
        self.broker.start()
        received += self.take("q", COUNT // 2)
        self.assertTrue(received == bodies[2::3] + bodies[1::3] + bodies[::3])
        self.assertFalse((self.broker.data_dir / "scratch").exists())

    def test_a_fanout_stores_each_body_once(self):
        def stored_bytes():
            tables = (self.broker.data_dir / "store").glob("*.sst")
            return sum(table.stat().st_size for table in tables)

        channel = self.connect()
        for number in range(10):
            channel.queue_declare(f"q{number}", durable=True)
            channel.queue_bind(f"q{number}", "amq.fanout")
        bodies = self.fill(channel, "amq.fanout")
        await_true((self.broker.data_dir / "store").exists, self.broker.log_text)
        self.assertTrue(self.take("q7", COUNT) == bodies)
        self.assertEqual(0, self.broker.stop())
        self.assertLess(stored_bytes(), 1.2 * COUNT * BODY_BYTES)


if __name__ == "__main__":
    leveret_broker.main()
