"""The broker touches only its own entries in a directory that also has other files."""

import os
import re
import shutil
import subprocess
import types
import unittest

import pika

import leveret_broker
import released
from cluster_nodes import Cluster, OperateCase, connect
from leveret_broker import LEVERET, ROOT, Broker, needs_own_broker
from manual_blocks import blocks
from polling import await_true
from test_damaged_member import damage_journal

NOBODY = 65534
FOREIGN = ("rabbit@old/schema.DAT", "rabbit@old/quorum/meta.dets", "rabbit@old-feature_flags",
           "server.key", "journal.old/segment-1", "store-backup/CURRENT", "cluster_nodes.config",
           "set-aside-notes/cluster/node", "set-aside-0123456789abcdef.bak/cluster/node",
           "drain-plan.moved", "reset.sh", "recovery.dets")
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
             "--pdeathsig=KILL")


def files_of(directory):
    done = subprocess.run([LEVERET, "files", "--data-dir", directory], check=True,
                          capture_output=True, text=True)
    return {os.path.basename(line) for line in done.stdout.splitlines()}


def add_foreign(directory):
    for name in FOREIGN:
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(name)


def new_volume(directory):
    (directory / "lost+found").mkdir(mode=0o700, parents=True)
    return directory


@needs_own_broker
class ForeignFiles(OperateCase):
    def assert_intact(self, directory):
        for name in FOREIGN:
            self.assertEqual(name, (directory / name).read_text())
        self.assertTrue((directory / "lost+found").is_dir())

    def single(self, data, **options):
        node = types.SimpleNamespace(data=data, broker=Broker(data, **options))
        self.addCleanup(node.broker.kill)
        node.broker.launch()
        return node

    def publish(self, node, body):
        with connect(node) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("q", durable=True)
            channel.basic_publish("", "q", body, pika.BasicProperties(delivery_mode=2))

    def take(self, node):
        with connect(node) as connection:
            return connection.channel().basic_get("q")[2]

    def test_a_broker_that_is_not_root_is_reset_and_backed_up_on_mount_points(self):
        if os.geteuid() != 0:
            self.skipTest("only root can start a broker as another user")
        self.directory.chmod(0o755)
        data, backup = new_volume(self.directory / "data"), new_volume(self.directory / "backup")
        add_foreign(data)
        for volume in (data, backup):
            os.chown(volume, NOBODY, NOBODY)
        node = types.SimpleNamespace(data=data, broker=Broker(data, prefix=AS_NOBODY))
        node.broker.binary = shutil.copy(LEVERET, self.directory)
        self.addCleanup(node.broker.kill)
        node.broker.start()
        for verb in ("reset", "force_reset"):
            self.publish(node, b"old")
            if verb == "reset":
                self.ctl(node, "backup", str(backup))
            for step in ("stop_app", verb, "start_app"):
                self.ctl(node, step)
            self.assertEqual(0, node.broker.stop())
            node.broker.start()
            self.assertEqual("", self.ctl(node, "-q", "list_queues", "--no-table-headers"))
            self.assert_intact(data)
        node.broker.stop()
        node.broker.data_dir = backup
        node.broker.start()
        self.assertEqual(b"old", self.take(node))

    def test_a_restore_a_join_and_a_repair_leave_them_alone(self):
        source = self.single(self.directory / "single")
        source.broker.await_ready()
        self.publish(source, b"the restored message")
        backup = new_volume(self.directory / "backup")
        self.ctl(source, "backup", str(backup))
        add_foreign(backup)

        cluster = Cluster(self.directory, 3, hint=3, replicate=None)
        self.addCleanup(cluster.close)
        first, _, last = cluster.nodes
        for node in cluster.nodes:
            add_foreign(new_volume(node.data))
        cluster.start([first])
        await_true(first.status, first.log)
        self.ctl(first, "recover_cluster", "--from", str(backup))
        self.assertEqual(b"the restored message", self.take(first.await_ready()))
        cluster.start(cluster.nodes[1:])
        cluster.await_members(3)
        self.queue_leader(cluster, "q")
        self.ctl(first, "await_online_quorum_plus_one")

        for body in (b"a message to damage", b"a later message"):
            self.publish(last.await_ready(), body)
        self.ctl(last, "backup", str(self.directory / "caught up"))
        last.stop()
        damage_journal(last, b"a message to damage")
        cluster.start([last])
        last.await_log("the replicas are complete again")
        for directory in (*(node.data for node in cluster.nodes), backup):
            self.assert_intact(directory)

    def test_join_cluster_leaves_them_alone(self):
        cluster = Cluster(self.directory, 2)
        self.addCleanup(cluster.close)
        cluster.discovery = []
        target, node = cluster.nodes
        add_foreign(new_volume(node.data))
        cluster.start()
        cluster.await_ready()
        self.ctl(node, "stop_app")
        self.ctl(node, "join_cluster", f"127.0.0.1:{target.port}")
        self.ctl(node, "start_app")
        cluster.await_members(2)
        self.assert_intact(node.data)

    def test_the_manuals_restore_leaves_them_alone(self):
        data = new_volume(self.directory / "leveret")
        add_foreign(data)
        node = self.single(data)
        node.broker.await_ready()
        self.publish(node, b"monday")
        self.ctl(node, "backup", str(new_volume(self.directory / "leveret-backups/monday")))
        self.ctl(node, "purge_queue", "q")
        node.broker.stop()
        script, = (block.text for block in blocks("sh", of=ROOT / "docs/backup-and-restore.md")
                   if block.needs == "systemd")
        subprocess.run(
            ["bash", "-euo", "pipefail", "-c",
             f'systemctl() {{ :; }}; leveret() {{ "{LEVERET}" "$@"; }}\n'
             + script.replace("/var/lib", str(self.directory))], check=True)
        node.broker.start()
        self.assertEqual(b"monday", self.take(node))
        self.assert_intact(data)

    def test_all_that_released_versions_wrote_is_owned_and_purged(self):
        purge = (ROOT / "packaging/debian/postrm").read_text()
        for release in released.all_releases():
            with self.subTest(release.name):
                data = self.directory / release.name
                release.unpack("killed", data)
                written = set(os.listdir(data))
                add_foreign(new_volume(data))
                self.assertEqual(written, files_of(data))
                script = purge.replace("/var/lib/leveret", str(data))
                subprocess.run(["sh", "-c", script.replace("deb-systemd-helper", "true"),
                                "postrm", "purge"], check=True)
                self.assertEqual(set(), written & set(os.listdir(data)))
                self.assert_intact(data)


@needs_own_broker
class DefaultDirectory(unittest.TestCase):
    def test_it_stays_with_the_data_when_rabbitmqs_directory_is_empty(self):
        if subprocess.run(["unshare", "-rm", "true"], capture_output=True).returncode != 0:
            self.skipTest("this user cannot create namespaces")
        script = """mount -t tmpfs none /var/lib
            mkdir /var/lib/leveret /var/lib/rabbitmq
            touch /var/lib/leveret/FORMAT
            "$0" config"""
        settings = subprocess.check_output(["unshare", "-rm", "sh", "-ec", script, LEVERET],
                                           env={"PATH": os.environ["PATH"]}, text=True)
        self.assertEqual(["/var/lib/leveret"], re.findall(r"(?m)^data_dir = (\S+)", settings))


if __name__ == "__main__":
    leveret_broker.main()
