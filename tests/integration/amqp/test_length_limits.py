"""Neither a restart nor an operator's move makes a queue with x-max-length drop messages."""

import unittest

from leveret_broker import main, needs_own_broker
from link_peers import PERSISTENT, Leveret, depth
from polling import eventually
from raw_amqp import RawConnection, publish_bytes


@needs_own_broker
class DropHead(unittest.TestCase):
    def setUp(self):
        self.peer = Leveret(self, "one")
        self.channel = self.peer.channel()

    def test_waiting_retries_do_not_count_as_ready_after_a_restart(self):
        self.channel.queue_declare("q", durable=True, arguments={
            "x-max-length": 2, "x-delayed-retry-type": "returned", "x-delayed-retry-min": 600_000})
        self.channel.basic_publish("", "q", b"oldest", PERSISTENT)
        self.channel.basic_get("q")
        # The start needs several reads for these.
        for _ in range(15):
            self.channel.basic_publish("", "q", bytes(200_000), PERSISTENT)
            self.channel.basic_nack(self.channel.basic_get("q")[0].delivery_tag)
        self.channel.connection.close()
        self.assertEqual(0, self.peer.broker.stop())
        self.peer.start()
        channel = self.peer.channel()
        eventually(lambda: depth(channel) <= 1)
        self.assertEqual(b"oldest", channel.basic_get("q")[2])

    def test_a_move_stops_at_a_full_target_in_a_busy_turn(self):
        self.channel.queue_declare("q")
        self.channel.queue_declare("w", arguments={
            "x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"})
        raw = RawConnection(self.peer.broker.host_port)
        self.addCleanup(raw.socket.close)
        # The copies of dead letters use up a turn's budget shortly before the move pauses.
        # Some of these limits are reached in between.
        for limit in range(500, 700, 10):
            raw.send(publish_bytes("", "w", b"job") * (700 - depth(self.channel)))
            raw.message_count("w")
            eventually(lambda: depth(self.channel) == 700)
            self.channel.queue_declare("t", arguments={"x-max-length": limit})
            reply = self.peer.do("POST", "/queues/%2F/q/move", {"all": True, "to": "t"})
            self.assertEqual([limit, 700 - limit], [reply["moved"], depth(self.channel)])
            self.assertEqual(limit, self.channel.queue_delete("t").method.message_count)


if __name__ == "__main__":
    main()
