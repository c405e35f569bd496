"""A damaged table on a single broker, and a sample of the seeds of file_faults.py."""

import contextlib
import json
import statistics
import unittest

import pika

import file_faults
import leveret_broker
from disk_damage import damage
from file_faults import body_of, ctl, publish, take_all
from leveret_broker import Broker, BrokerCase, needs_own_broker
from polling import await_true


@needs_own_broker
class DamagedTable(BrokerCase):
    durable = True
    settings = ("journal.size=4MB",)

    def large_tables(self):
        return sorted(path for path in self.broker.data_dir.glob("store/*.sst")
                      if path.stat().st_size > 500_000)

    def has_large_table(self):
        with contextlib.suppress(FileNotFoundError):  # A compaction has removed one.
            return sum(path.stat().st_size for path in self.large_tables()) > 3_000_000
        return False

    def test_a_start_that_refuses_a_truncated_manifest_keeps_the_tables(self):
        publish(self.broker, range(100))
        await_true(self.has_large_table, self.broker.log_text)
        self.broker.stop()
        store = self.broker.data_dir / "store"
        current = (store / "CURRENT").read_text()
        manifest, tables = store / current.strip(), self.large_tables()
        intact = manifest.read_bytes()
        manifest.write_bytes(intact[:300])
        refused = Broker(self.broker.data_dir, self.settings)
        self.addCleanup(refused.kill)
        self.assertRaises(RuntimeError, refused.start)
        self.assertEqual(tables, self.large_tables())

        manifest.write_bytes(intact)
        (store / "CURRENT").write_text(current)
        self.assertEqual(list(range(100)), take_all(self.broker.start(), []))

    def test_only_its_queue_stops_and_one_command_keeps_the_other_messages(self):
        data = self.broker.data_dir
        publish(self.broker, range(100))
        publish(self.broker, range(5), "other")
        await_true(self.has_large_table, self.broker.log_text)
        self.broker.stop()
        table = self.large_tables()[0]
        # A bad block at the edge of a message would take its neighbour too.
        content = table.read_bytes()
        places = [content.find(body_of(number)[20_000:20_032]) for number in range(100)]
        damage(table, statistics.median_low(place for place in places if place >= 0))
        self.broker.start()

        numbers = []
        with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "damaged messages"):
            take_all(self.broker, numbers)
        self.assertEqual(list(range(5)), take_all(self.broker, [], "other"))
        self.broker.await_log("queue 'q' in vhost '/' cannot read")
        self.assertIn("queue 'q' in vhost '/'", ctl(data, "node_health_check").stderr)
        self.assertIn("q\tdamaged", ctl(data, "list_queues", "name", "state").stdout)
        self.assertNotEqual(0, ctl(data, "backup", str(self.directory / "refused")).returncode)

        rows = json.loads(ctl(data, "discard_damaged_messages", "--formatter", "json").stdout)
        self.assertEqual([{"vhost": "/", "name": "q", "discarded": 1}], rows)
        self.assertEqual(0, ctl(data, "node_health_check").returncode)
        self.assertEqual(0, ctl(data, "backup", str(self.directory / "copy")).returncode)
        take_all(self.broker, numbers)
        self.assertEqual(99, len(numbers))
        self.assertEqual(sorted(set(numbers)), numbers)


@needs_own_broker
class SeededFaults(unittest.TestCase):
    def test_a_member_of_three(self):
        file_faults.play("cluster", 1)

    def test_a_single_broker(self):
        for seed in range(1, 4):
            file_faults.play("single", seed)


if __name__ == "__main__":
    leveret_broker.main()
