"""`leveret verify` reports what a backup holds or that it is damaged, and does not change it."""

import json
import os
import shutil
import subprocess

import leveret_broker
from cluster_nodes import Cluster, OperateCase, connect
from disk_damage import damage
from file_faults import PERSISTENT, body_of, ctl, publish
from leveret_broker import LEVERET, Broker, BrokerCase, needs_own_broker
from polling import await_true


def verify(backup, scratch, *options):
    return subprocess.run([LEVERET, "verify", backup, "--scratch", scratch, *options],
                          capture_output=True, text=True)


def counts(backup, scratch):
    report = json.loads(verify(backup, scratch, "--formatter", "json").stdout)
    return {(row["name"], row["type"]): row["messages"] for row in report["queues"]}


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def only_copies(files):
    """Returns the offset of one message in each file that has a message which no other file has."""
    offsets = {}
    for number in range(100):
        part = body_of(number)[100:132]
        holders = [path for path, data in files.items() if part in data]
        if len(holders) == 1:
            offsets.setdefault(holders[0], files[holders[0]].find(part))
    return offsets


@needs_own_broker
class OneNode(BrokerCase):
    durable = True
    settings = ("journal.size=4MB",)

    def test_counts_and_damage(self):
        publish(self.broker, range(100))
        publish(self.broker, range(3), "other")
        backup, scratch = self.directory / "backup", self.directory / "scratch"
        scratch.mkdir()
        said = subprocess.run(
            [LEVERET, "ctl", "--data-dir", self.broker.data_dir, "backup", backup],
            check=True, capture_output=True, text=True).stdout
        self.assertRegex(said,
                         r"Saved the definitions and 2 queue.* 103 message.* in [1-9][\d.]+ MB")
        before = contents(backup)
        self.assertEqual({("other", "classic"): 3, ("q", "classic"): 100}, counts(backup, scratch))
        self.assertIn("The backup is intact.", verify(backup, scratch).stdout)
        self.assertTrue(before == contents(backup))

        # Damage to the journal is harmless where it is unused, or where a table has its messages.
        places = only_copies(before)
        self.assertTrue(places)
        for file in places:
            for harm in (lambda path: damage(path, places[file]), lambda path: path.unlink()):
                copy = shutil.copytree(backup, self.directory / "copy")
                harm(copy / file.relative_to(backup))
                done = verify(copy, scratch)
                self.assertEqual((1, ""), (done.returncode, done.stdout), file)
                shutil.rmtree(copy)
        read_only = 'mount --bind -o ro "$1" "$1" && exec "$0" verify "$1" --scratch "$2"'
        if subprocess.run(["unshare", "-rm", "true"], capture_output=True).returncode == 0:
            subprocess.run(["unshare", "-rm", "sh", "-c", read_only, LEVERET, backup, scratch],
                           check=True, stdout=subprocess.DEVNULL)
        (backup / "copied").unlink()
        self.assertIn("only a part of a backup", verify(backup, scratch).stderr)
        self.assertIn("it is not a backup", verify(scratch, scratch).stderr)
        self.assertEqual([], list(scratch.iterdir()))


@needs_own_broker
class PartialCopy(BrokerCase):
    durable = True
    settings = ("journal.size=16MB",)

    def test_a_broker_refuses_a_backup_with_a_short_or_missing_journal(self):
        publish(self.broker, range(5))
        backup = self.directory / "backup"
        ctl(self.broker.data_dir, "backup", backup).check_returncode()
        for name, harm in (("short", lambda path: os.truncate(*path.glob("segment-*"), 250_000)),
                           ("missing", shutil.rmtree)):
            restored = Broker(shutil.copytree(backup, self.directory / name))
            harm(restored.data_dir / "journal")
            self.addCleanup(restored.kill)
            self.assertRaisesRegex(RuntimeError, "incomplete copy of a backup", restored.start)

    def test_a_broker_warns_of_a_backup_without_the_mark_of_its_end(self):
        whole = self.directory / "backup"
        ctl(self.broker.data_dir, "backup", whole).check_returncode()
        partial = shutil.copytree(whole, self.directory / "partial")
        (partial / "copied").unlink()
        for backup in whole, partial:
            restored = Broker(backup).start()
            restored.stop()
            self.assertEqual(backup == partial, "copied only in part" in restored.log_text())

    def test_a_data_directory_without_its_last_segment_is_not_verified_or_restored(self):
        data = self.broker.data_dir
        publish(self.broker, range(30))
        self.broker.stop()
        self.assertEqual({("q", "classic"): 30}, counts(data, self.directory))
        last, = (path for path, held in contents(data / "journal").items()
                 if body_of(29)[:20] in held)
        last.unlink()
        self.assertEqual(1, verify(data, self.directory).returncode)
        cluster = Cluster(self.directory, 3, hint=3)
        self.addCleanup(cluster.close)
        node = cluster.nodes[0]
        cluster.start([node])
        await_true(node.status, node.log)
        self.assertIn("journal", ctl(node.data, "recover_cluster", "--from", data).stderr)


@needs_own_broker
class Follower(OperateCase):
    def test_its_backup_has_the_replicated_queues(self):
        cluster = self.cluster(replicate="durable")
        with connect(cluster.nodes[0]) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for kind in ("quorum", "stream"):
                channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
                follower, _ = self.others(cluster, self.queue_leader(cluster, kind))
                for _ in range(5):
                    channel.basic_publish("", kind, b"job", PERSISTENT)
        backup = self.directory / "backup"
        self.assertIn("and 2 queue(s), in", self.ctl(follower, "backup", str(backup)))
        self.assertEqual({("quorum", "quorum"): 5, ("stream", "stream"): 5},
                         counts(backup, self.directory))

    def test_a_survivor_s_backup_tells_what_it_lacks(self):
        cluster = self.cluster(replicate="quorum")
        survivor, *lost = cluster.nodes
        with connect(lost[0]) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            for kind in ("quorum", "classic"):
                channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
            self.queue_leader(cluster, "quorum")
        for node in lost:
            node.broker.kill()
        backup = self.directory / "backup"
        self.assertIn("and 1 queue(s), in",
                      self.ctl(survivor, "backup", "--allow-incomplete", str(backup)))
        self.assertEqual({("quorum", "quorum"): 0, ("classic", "classic"): None},
                         counts(backup, self.directory))
        self.assertRegex(verify(backup, self.directory).stdout,
                         r"(?s)0 \(only a part\).*may lack confirmed data")


if __name__ == "__main__":
    leveret_broker.main()
