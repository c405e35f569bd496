"""A connection ends while its commands wait for an alarm or for a majority."""

import socket
import struct
import unittest
from urllib.parse import urlsplit

from kit_case import LONG_MS, PERSISTENT, KitCase
from leveret_broker import main, needs_own_broker
from link_peers import Leveret, depth
from polling import eventually
from raw_amqp import RawConnection, method, publish_bytes, short_string, table

ACK = method(1, 60, 80, struct.pack(">QB", 1, False))
COMMIT = method(1, 90, 20)


@needs_own_broker
class Alarm(unittest.TestCase):
    def test_a_stop_that_drops_a_result_keeps_its_job(self):
        peer = Leveret(self, "one")
        channel = peer.channel()
        channel.queue_declare("results", durable=True)
        workers = {}
        for queue in ("plain", "transacted"):
            channel.queue_declare(queue, durable=True)
            channel.basic_publish("", queue, b"job", PERSISTENT)
            workers[queue] = worker = RawConnection(peer.broker.host_port)
            self.addCleanup(worker.socket.close)
            worker.consume(queue)
            worker.read_delivery()
        channel.connection.close()
        workers["transacted"].call(90, 10, b"", 11)
        peer.ctl("set_disk_free_limit", "1000000GB")
        eventually(lambda: peer.do("GET", "/nodes")[0]["disk_free_alarm"])
        result = publish_bytes("", "results", b"result")
        workers["plain"].send(result + ACK)
        workers["transacted"].send(result + ACK + COMMIT)
        eventually(lambda: [one["state"] for one in peer.do("GET", "/connections")],
                   lambda states: states == ["blocked"] * 2)
        self.assertEqual(0, peer.broker.stop())
        peer.start()
        channel = peer.channel()
        self.assertEqual([1, 1, 0], [depth(channel, queue) for queue in (*workers, "results")])


class NoMajority(KitCase):
    def test_a_closed_connection_consumes_nothing_while_its_declare_waits(self):
        self.start("--like", "leveret", "--nodes", "3")
        channel = self.channel()
        channel.queue_declare("jobs")
        client = RawConnection(f"127.0.0.1:{urlsplit(self.kit['amqp_url']).port}")
        self.addCleanup(client.socket.close)
        client.consume("jobs", no_ack=True)
        self.post("/test/settle", timeout_ms=LONG_MS)
        self.change(0, "isolate")
        client.send(method(1, 50, 10, b"\0\0" + short_string("new") + b"\2" + table([])))
        client.socket.shutdown(socket.SHUT_WR)
        self.assertRaises(ConnectionError, client.read_frame)
        channel.basic_publish("", "jobs", b"job")
        self.assertEqual(b"job", channel.basic_get("jobs")[2])


if __name__ == "__main__":
    main()
