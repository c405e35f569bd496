"""Links take turns with large messages, and keep none in memory while they wait."""

import contextlib
import re
import shutil
import signal
import time
import unittest
from pathlib import Path
from unittest import mock

import small_volume
from leveret_broker import main, needs_own_broker, suspend
from link_peers import PERSISTENT, Leveret, bodies, depth, receive
from polling import eventually

MB = 1_000_000
WATERMARK = "vm_memory_high_watermark.absolute=100MB"


def peak_bytes(peer):
    status = Path(f"/proc/{peer.broker.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024


def spilled_bytes(peer):
    """Returns the size of the open files in the data directory that have no name."""
    total = 0
    for link in Path(f"/proc/{peer.broker.process.pid}/fd").iterdir():
        with contextlib.suppress(OSError):
            if link.readlink().parent == peer.broker.data_dir and link.stat().st_nlink == 0:
                total += link.stat().st_size
    return total


def large(name, megabytes):
    return (name.encode() + bytes(range(250))) * (megabytes * MB // 250)


def shovel(peer, name, source, queue, destination, **keys):
    peer.set("shovel", name, {
        "src-uri": source, "src-queue": queue, "dest-uri": destination, "dest-queue": "q",
        "reconnect-delay": 0.1, **{key.replace("_", "-"): value for key, value in keys.items()}})


def await_blocked(peer, count):
    eventually(lambda: peer.do("GET", "/shovels"),
               lambda rows: sum("is nacked" in row.get("reason", "") for row in rows) == count)


def await_forwarded(peer, count):
    eventually(lambda: peer.do("GET", "/shovels"),
               lambda rows: sum(row["forwarded"] for row in rows) == count)


@needs_own_broker
class Memory(unittest.TestCase):
    def test_many_links_read_large_bodies_in_turn(self):
        near, far = Leveret(self, "near", WATERMARK), Leveret(self, "far")
        channel = far.channel()
        channel.queue_declare("q", durable=True, arguments={"x-max-length": 1})
        for number in range(30):
            channel.queue_declare(f"in{number}", durable=True)
            channel.queue_bind(f"in{number}", "amq.fanout")
            shovel(near, f"s{number}", far.uri, f"in{number}", far.uri)
        eventually(lambda: {row["state"] for row in near.do("GET", "/shovels")} == {"running"})
        before = peak_bytes(near)
        body = bytes(range(250)) * (8 * MB // 250)
        channel.basic_publish("amq.fanout", "", body)
        await_forwarded(near, 30)
        self.assertTrue([body] == bodies(receive(channel, 1)))
        self.assertLess(peak_bytes(near) - before, 120 * MB)

    def test_local_backlogs_take_turns(self):
        peer = Leveret(self, "one", WATERMARK)
        channel = peer.channel()
        channel.queue_declare("q", durable=True, arguments={"x-max-length": 1})
        peer.ctl("set_vm_memory_high_watermark", "absolute", "2GB")
        for number in range(20):
            channel.queue_declare(f"in{number}", durable=True)
            channel.basic_publish("", f"in{number}", bytes(7 * MB), PERSISTENT)
        peer.broker.stop()
        peer.start()
        before = peak_bytes(peer)
        peer.do("POST", "/definitions", {"parameters": [
            {"vhost": "/", "component": "shovel", "name": f"s{number}", "value": {
                "src-uri": "amqp://", "src-queue": f"in{number}", "dest-uri": "amqp://",
                "dest-queue": "q"}} for number in range(20)]})
        await_forwarded(peer, 20)
        self.assertLess(peak_bytes(peer) - before, 130 * MB)

    def test_waiting_links_give_local_messages_back_and_let_the_emptying_one_pass(self):
        peer = Leveret(self, "one", WATERMARK)
        peer.ctl("set_vm_memory_high_watermark", "absolute", "2GB")
        channel = peer.channel()
        channel.queue_declare("q", durable=True, arguments={
            "x-max-length": 1, "x-overflow": "reject-publish"})
        channel.queue_declare("archive", durable=True)
        names = ["a", "b", "c", "d"]
        for name in names:
            channel.queue_declare(name, durable=True, arguments={
                "x-queue-type": "quorum", "x-delivery-limit": 0})
            for number in range(2):
                channel.basic_publish("", name, large(f"{name}{number}", 7), PERSISTENT)
        peer.broker.stop()
        peer.start()
        for name in names:
            shovel(peer, name, "amqp://", name, "amqp://", dest_add_timestamp_header=True)
        await_blocked(peer, len(names))
        shovel(peer, "empty", "amqp://", "q", "amqp://", dest_queue="archive")
        await_forwarded(peer, 16)
        channel = peer.channel()
        arrived = [channel.basic_get("archive", auto_ack=True)[2] for _ in range(8)]
        for name in names:
            self.assertTrue([large(f"{name}{number}", 7) for number in range(2)] == [
                body for body in arrived if body.startswith(name.encode())])
        self.assertEqual({0}, {depth(channel, name) for name in (*names, "q", "archive")})

    def test_links_with_a_silent_destination_hold_no_memory(self):
        near, far = Leveret(self, "near", WATERMARK), Leveret(self, "far")
        silent = Leveret(self, "silent")
        channel = far.channel()
        names = [f"in{number}" for number in range(6)]
        for name in names:
            channel.queue_declare(name, durable=True, arguments={
                "x-queue-type": "quorum", "x-delivery-limit": 0})
            shovel(near, name, far.uri, name, silent.uri + "?heartbeat=0")
        eventually(lambda: {row["state"] for row in near.do("GET", "/shovels")} == {"running"})
        suspend(silent.broker.process)
        self.addCleanup(silent.broker.process.send_signal, signal.SIGCONT)
        for name in names:
            channel.basic_publish("", name, large(name, 12), PERSISTENT)
        eventually(lambda: [row["pending"] for row in near.do("GET", "/shovels")] == [1] * 6)
        channel.queue_declare("healthy", durable=True)
        channel.basic_publish("", "healthy", large("healthy", 12))
        shovel(near, "healthy", far.uri, "healthy", far.uri)
        await_forwarded(near, 1)
        silent.broker.process.send_signal(signal.SIGCONT)
        await_forwarded(near, 7)
        there = silent.channel()
        self.assertEqual(6, depth(there))
        self.assertTrue([large(name, 12) for name in names] == sorted(bodies(receive(there, 6))))

    def test_waiting_links_take_no_space_that_the_disk_alarm_needs(self):
        far = Leveret(self, "far")
        channel = far.channel()
        channel.queue_declare("q", arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
        tight = Leveret(self, "tight", "disk_free_limit.absolute=1000000GB")
        roomy = Leveret(self, "roomy")
        for name, peer in (("tight", tight), ("roomy", roomy)):
            channel.queue_declare(name)
            channel.basic_publish("", name, large(name, 1))
            shovel(peer, name, far.uri, name, far.uri)
            await_blocked(peer, 1)
        eventually(lambda: spilled_bytes(roomy) >= MB)
        self.assertEqual(0, spilled_bytes(tight))
        roomy.ctl("set_disk_free_limit", "1000000GB")
        eventually(lambda: spilled_bytes(roomy) == 0)

    def test_spilled_bodies_stay_within_the_stated_size_of_the_volume(self):
        far = Leveret(self, "far")
        near = Leveret(
            self, "near", WATERMARK, "store.volume_size=64MiB", "disk_free_limit.absolute=1MB")
        channel = far.channel()
        channel.queue_declare("q", arguments={"x-max-length": 0, "x-overflow": "reject-publish"})
        for name in map(str, range(12)):
            channel.queue_declare(name)
            channel.basic_publish("", name, bytes(6 * MB))
            shovel(near, name, far.uri, name, far.uri)
        eventually(lambda: near.do("GET", "/shovels"),
                   lambda rows: any("nearly full" in row.get("reason", "") for row in rows))
        self.assertLess(spilled_bytes(near), 48 << 20)

    def test_spilled_bodies_do_not_block_their_own_links(self):
        self.check_that_spilling_raises_no_alarm("1g", links=10, per_link=1, size=6 * MB)

    def test_waiting_links_do_not_fill_the_disk_by_reading_ahead(self):
        self.check_that_spilling_raises_no_alarm("512m", links=24, per_link=50, size=MB // 10)

    def check_that_spilling_raises_no_alarm(self, volume_size, links, per_link, size):
        if reason := small_volume.lacks():
            self.skipTest(reason)
        far = Leveret(self, "far")
        volume = small_volume.SmallVolume(far.directory / "volume", volume_size)
        self.addCleanup(volume.close)
        with mock.patch("tempfile.tempdir", str(volume.directory)):
            near = Leveret(self, "near", WATERMARK)
        source, target = far.channel(), near.channel()
        near.do("PUT", "/policies/%2F/p", {
            "pattern": "q", "definition": {"max-length": 0, "overflow": "reject-publish"}})
        target.queue_declare("q", durable=True)
        for name in map(str, range(links)):
            source.queue_declare(name)
            for _ in range(per_link):
                source.basic_publish("", name, bytes(size))
            shovel(near, name, far.uri, name, "amqp://")
        spilled = 0
        while spilled == 0 or spilled < spilled_bytes(near):
            spilled = eventually(lambda: spilled_bytes(near), lambda now: now >= 10 * MB)
            time.sleep(2.5)
        # Without the spilled bodies, the volume would be 20 MB above the alarm.
        usage = shutil.disk_usage(volume.directory)
        near.ctl("set_disk_free_limit", str(usage.free + spilled - usage.total // 16 - 20 * MB))
        near.ctl("check_local_alarms")
        # The backlog of a slow reader needs disk space too.
        near.ctl("set_disk_free_limit", "1MB")
        near.do("DELETE", "/policies/%2F/p")
        self.assertEqual(links * per_link, len(receive(target, links * per_link)))

    def test_a_link_that_has_given_an_oversized_message_back_parks_it(self):
        peer, far = Leveret(self, "one", WATERMARK), Leveret(self, "far")
        channel, target = peer.channel(), far.channel()
        target.queue_declare("q", durable=True, arguments={
            "x-max-length-bytes": MB, "x-overflow": "reject-publish"})
        for name in "ab":
            channel.queue_declare(name, durable=True)
            channel.basic_publish("", name, bytes(8 * MB))
            shovel(peer, name, "amqp://", name, far.uri)
        await_blocked(peer, 2)
        eventually(lambda: depth(channel, "a") + depth(channel, "b") > 0)
        for name in "ab":
            channel.basic_publish("", name, name)
        # A waiting consumer would let the large messages pass.
        got = [eventually(lambda: target.basic_get("q", auto_ack=True)[2]) for _ in "ab"]
        self.assertCountEqual([b"a", b"b"], got)

    def test_a_queue_does_not_expire_after_its_link_has_given_messages_back(self):
        peer, far = Leveret(self, "one", WATERMARK), Leveret(self, "far")
        far.channel().queue_declare("q", durable=True, arguments={
            "x-max-length": 0, "x-overflow": "reject-publish"})
        channel = peer.channel()
        for name in "ab":
            channel.queue_declare(name, durable=True)
            channel.basic_publish("", name, bytes(8 * MB))
            shovel(peer, name, "amqp://", name, far.uri)
        await_blocked(peer, 2)
        far.broker.stop()
        eventually(lambda: depth(channel, "a") + depth(channel, "b") > 0)
        peer.do("PUT", "/policies/%2F/p", {"pattern": "^[ab]$", "definition": {"expires": 3000}})
        time.sleep(4)
        self.assertEqual([1, 1], [row["messages"] for row in peer.do("GET", "/queues")])

    def test_federation_links_that_do_not_fit_wait_and_say_so(self):
        peer = Leveret(self, "one", "vm_memory_high_watermark.absolute=16MiB")
        peer.new_vhost("up")

        def federate(count):
            peer.do("POST", "/definitions", {
                "queues": [{"vhost": "/", "name": f"q{n}", "durable": True} for n in range(count)]})
            links = eventually(peer.links, lambda rows: all(
                row["status"] == "running" or "memory" in row.get("error", "") for row in rows))
            return links, {row["id"] for row in links if row["status"] == "running"}

        peer.set("federation-upstream", "up", {"uri": "amqp:///up"})
        peer.do("PUT", "/policies/%2F/p", {
            "pattern": "^q", "definition": {"federation-upstream-set": "all"}})
        links, running = federate(300)
        self.assertEqual(300, len(links))
        self.assertTrue(20 < len(running) < 200, len(running))
        peer.channel().queue_declare("room is left", durable=True)
        peer.ctl("set_vm_memory_high_watermark", "absolute", "24MiB")
        eventually(peer.links, lambda rows: running < {
            row["id"] for row in rows if row["status"] == "running"})
        for name in "abcde":
            peer.set("federation-upstream", name, {"uri": "amqp:///up"})
        omitted, = [row for row in peer.links() if "further links" in row.get("error", "")]
        self.assertIn(f"{6 * 300 - 24 * 64} further links", omitted["error"])

    def test_what_a_link_holds_raises_no_alarm(self):
        near, far = Leveret(self, "near"), Leveret(self, "far")
        near.channel().queue_declare("q", durable=True)
        near.do("PUT", "/policies/%2F/full", {"pattern": "^q$", "definition": {
            "max-length": 0, "overflow": "reject-publish"}})
        channel = far.channel()
        channel.queue_declare("in", durable=True)
        channel.basic_publish("", "in", bytes(80 * MB))
        shovel(near, "s", far.uri, "in", "amqp://")
        eventually(lambda: "is nacked" in near.broker.log_text())
        near.ctl("set_vm_memory_high_watermark", "absolute", "75MB")
        self.assertFalse(near.do("GET", "/nodes")[0]["mem_alarm"])
        near.do("DELETE", "/policies/%2F/full")
        await_forwarded(near, 1)

    def test_a_message_that_never_fits_stays_at_its_source(self):
        near, far = Leveret(self, "near", WATERMARK), Leveret(self, "far")
        channel = far.channel()
        channel.queue_declare("in", durable=True, arguments={
            "x-queue-type": "quorum", "x-delivery-limit": 2})

        def await_too_large():
            row, = eventually(lambda: near.do("GET", "/shovels"),
                              lambda rows: rows[0]["blocked_status"] == "blocked")
            self.assertIn("30000000 bytes is too large", row["reason"])

        for body in (b"before", bytes(30 * MB), b"after"):
            channel.basic_publish("", "in", body, PERSISTENT)
        shovel(near, "s", far.uri, "in", "amqp://")
        await_too_large()
        await_forwarded(near, 1)
        eventually(lambda: depth(channel, "in") == 2)
        self.assertEqual(30 * MB, len(channel.basic_get("in", auto_ack=True)[2]))
        await_forwarded(near, 2)
        channel.basic_publish("", "in", bytes(30 * MB), PERSISTENT)
        await_too_large()
        near.ctl("set_vm_memory_high_watermark", "absolute", "400MB")
        self.assertEqual([6, 5, 30 * MB], list(map(len, bodies(receive(near.channel(), 3)))))


if __name__ == "__main__":
    main()
