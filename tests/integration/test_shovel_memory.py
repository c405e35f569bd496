"""Links take turns with large messages, and leave those that never fit at their source."""

import re
import time
import unittest
from pathlib import Path

from leveret_broker import main, needs_own_broker
from link_peers import PERSISTENT, Leveret, bodies, depth, eventually, receive

MB = 1_000_000
WATERMARK = "vm_memory_high_watermark.absolute=100MB"


def peak_bytes(peer):
    status = Path(f"/proc/{peer.broker.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024


def shovel(peer, name, source, queue, destination):
    peer.set("shovel", name, {"src-uri": source, "src-queue": queue, "dest-uri": destination,
                              "dest-queue": "q", "reconnect-delay": 0.1})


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

    def test_a_queue_does_not_expire_while_its_link_waits_for_a_turn(self):
        peer = Leveret(self, "one", WATERMARK)
        channel = peer.channel()
        channel.queue_declare("q", durable=True, arguments={
            "x-max-length": 0, "x-overflow": "reject-publish"})
        for name in "ab":
            channel.queue_declare(name, durable=True)
            channel.basic_publish("", name, bytes(8 * MB))
            shovel(peer, name, "amqp://", name, "amqp://")
        eventually(lambda: [row["pending"] for row in peer.do("GET", "/shovels")] == [1, 1])
        channel.queue_declare("in", durable=True)
        channel.basic_publish("", "in", bytes(20_000))
        shovel(peer, "s", "amqp://", "in", "amqp://")
        eventually(lambda: len(peer.do("GET", "/connections")) == 7)
        peer.do("PUT", "/policies/%2F/p", {"pattern": "^in$", "definition": {"expires": 3000}})
        time.sleep(4)
        self.assertEqual(1, depth(channel, "in"))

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

    def test_a_link_is_not_blocked_by_its_own_alarm(self):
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
        near.broker.await_log("memory alarm set")
        near.do("DELETE", "/policies/%2F/full")
        await_forwarded(near, 1)

    def test_a_message_that_never_fits_stays_at_its_source(self):
        near, far = Leveret(self, "near", WATERMARK), Leveret(self, "far")
        channel = far.channel()
        channel.queue_declare("in", durable=True, arguments={
            "x-queue-type": "quorum", "x-delivery-limit": 2})

        def await_blocked():
            row, = eventually(lambda: near.do("GET", "/shovels"),
                              lambda rows: rows[0]["blocked_status"] == "blocked")
            self.assertIn("30000000 bytes is too large", row["reason"])

        for body in (b"before", bytes(30 * MB), b"after"):
            channel.basic_publish("", "in", body, PERSISTENT)
        shovel(near, "s", far.uri, "in", "amqp://")
        await_blocked()
        await_forwarded(near, 1)
        eventually(lambda: depth(channel, "in") == 2)
        self.assertEqual(30 * MB, len(channel.basic_get("in", auto_ack=True)[2]))
        await_forwarded(near, 2)
        channel.basic_publish("", "in", bytes(30 * MB), PERSISTENT)
        await_blocked()
        near.ctl("set_vm_memory_high_watermark", "absolute", "400MB")
        self.assertEqual([6, 5, 30 * MB], list(map(len, bodies(receive(near.channel(), 3)))))


if __name__ == "__main__":
    main()
