"""Two builds with different versions of RocksDB exchange their data, and form a cluster.

LEVERET and OTHER_LEVERET name their executables. `./dev soak debian` runs this.
"""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import released
import released_contents
from leveret_broker import LEVERET, Broker, main
from link_peers import PERSISTENT
from polling import await_true

BUILDS = (LEVERET, os.environ["OTHER_LEVERET"])
# Each check requeues the messages, which must keep their order.
SETTINGS = (*released.LISTENERS, released.SMALL_JOURNAL, "poison.max_returns=0")


class OtherBuild(unittest.TestCase):
    def scratch(self):
        return Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leveret-builds-")))

    def start(self, binary, data_dir):
        broker = Broker(data_dir, SETTINGS)
        self.addCleanup(broker.kill)
        broker.binary = binary
        return broker.start()

    def add_tables(self, broker, data_dir, queue):
        """Publishes until this build has written a table of messages."""
        before = set(data_dir.glob("store/*.sst"))
        with released_contents.connect(broker) as connection:
            channel = connection.channel()
            channel.queue_declare(queue, durable=True)
            channel.confirm_delivery()
            for _ in range(64):
                channel.basic_publish("", queue, b"x" * (1 << 20), PERSISTENT)
        await_true(lambda: set(data_dir.glob("store/*.sst")) - before, lambda: "no new table")

    def check(self, broker, expected, queues):
        self.assertEqual([], released.changes(expected, broker))
        with released_contents.connect(broker) as connection:
            channel = connection.channel()
            for queue in queues:
                bodies = [channel.basic_get(queue)[2] for _ in range(65)]
                self.assertTrue(bodies == [b"x" * (1 << 20)] * 64 + [None], queue)

    def test_a_directory_and_its_backups_move_in_both_directions(self):
        for builds in (BUILDS, BUILDS[::-1]):
            data_dir, queues = self.scratch() / "data", []
            broker = self.start(builds[0], data_dir)
            expected = released.fill(broker)
            for turn, end in enumerate((Broker.kill, Broker.stop, Broker.kill)):
                queues.append(f"added-{turn}")
                self.add_tables(broker, data_dir, queues[-1])
                backup, other = self.scratch(), builds[(turn + 1) % 2]
                subprocess.run([other, "ctl", "--data-dir", data_dir, "backup", backup], check=True)
                end(broker)
                restored = self.start(other, backup)
                self.check(restored, expected, queues)
                restored.kill()
                broker = self.start(other, data_dir)
                self.check(broker, expected, queues)
            broker.kill()

    def test_the_builds_form_a_cluster_and_swap_their_places(self):
        cluster = released.three_nodes(self.scratch())
        self.addCleanup(cluster.close)
        for index, node in enumerate(cluster.nodes):
            node.binary, node.settings = BUILDS[index % 2], list(SETTINGS)
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()
        expected = released.fill(cluster.nodes[0].broker)
        for index, node in enumerate(cluster.nodes):
            survivor = cluster.nodes[index - 1]
            released.await_replicas(survivor, 3)
            node.broker.kill()
            released.await_replicas(survivor, 2)
            self.assertEqual([], released.changes(expected, survivor.broker))
            node.binary = BUILDS[(index + 1) % 2]
            cluster.start([node])
            node.await_ready()


if __name__ == "__main__":
    main()
