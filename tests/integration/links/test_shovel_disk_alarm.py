"""A disk alarm costs a shovel that waits for a full queue none of its messages."""

import time
import unittest

from leveret_broker import main, needs_own_broker
from link_peers import PERSISTENT, Leveret, depth
from polling import eventually
from test_shovel_memory import MB, await_blocked, shovel, spilled_bytes

# A link reacts to an alarm once it has waited for a second, and its status does not show that.
ALARM_S = 1.5


def pass_alarm(peer):
    def has_alarm():
        return peer.do("GET", "/nodes")[0]["disk_free_alarm"]

    peer.ctl("set_disk_free_limit", "1000000GB")
    eventually(has_alarm)
    time.sleep(ALARM_S)
    peer.ctl("set_disk_free_limit", "1MB")
    eventually(lambda: not has_alarm())


def declare_full_queue(peer):
    peer.channel().queue_declare("q", durable=True)
    peer.do("PUT", "/policies/%2F/full", {"pattern": "^q$", "definition": {
        "max-length": 0, "overflow": "reject-publish"}})


def finish(source, destination):
    """Lets the shovel empty its queue, and returns the first bytes of the bodies that arrive."""
    destination.do("DELETE", "/policies/%2F/full")
    eventually(lambda: source.do("GET", "/queues/%2F/in")["messages"] == 0)
    channel = destination.channel()
    return {channel.basic_get("q", auto_ack=True)[2][0] for _ in range(depth(channel))}


def publish(channel, numbers, size):
    for number in numbers:
        channel.basic_publish("", "in", bytes([number]) * size, PERSISTENT)


@needs_own_broker
class DiskAlarm(unittest.TestCase):
    def test_messages_do_not_return_to_a_source_that_would_drop_them(self):
        peer = Leveret(self, "one")
        declare_full_queue(peer)
        channel = peer.channel()
        channel.queue_declare("in", durable=True, arguments={"x-max-length": 4})
        publish(channel, range(4), 200_000)
        shovel(peer, "s", "amqp://", "in", "amqp://")
        await_blocked(peer, 1)
        count = 8 - depth(channel, "in")
        publish(channel, range(4, count), 200_000)
        pass_alarm(peer)
        self.assertEqual(set(range(count)), finish(peer, peer))

    def test_repeated_alarms_do_not_use_up_the_delivery_limit(self):
        near = Leveret(self, "near", "vm_memory_high_watermark.absolute=64MB")
        far = Leveret(self, "far")
        declare_full_queue(far)
        channel = far.channel()
        channel.queue_declare("in", durable=True, arguments={
            "x-queue-type": "quorum", "x-delivery-limit": 1})
        # The body exceeds the sixteenth of the watermark that links may hold in memory.
        publish(channel, [0], 5 * MB)
        shovel(near, "s", far.uri, "in", far.uri)
        for _ in range(2):
            eventually(lambda: spilled_bytes(near) > 0)
            pass_alarm(near)
        self.assertEqual({0}, finish(far, far))


if __name__ == "__main__":
    main()
