"""How the broker ends a TCP connection: what a client that only writes, or reads late, notices."""

import select
import socket
import struct

import leveret_broker
from leveret_broker import BrokerCase, needs_own_broker
from raw_amqp import Closed, RawConnection, method, publish_bytes

GIVE_UP_S = 120
MESSAGE = publish_bytes("", "q", b"x")


class EndCase(BrokerCase):
    def connect(self):
        client = RawConnection(self.broker.host_port)
        self.addCleanup(client.socket.close)
        client.socket.settimeout(GIVE_UP_S)
        return client

    def await_event(self, client, event):
        """Reads nothing. poll() reports a reset (POLLHUP) whatever `event` is."""
        poller = select.poll()
        poller.register(client.socket, event)
        self.assertTrue(poller.poll(GIVE_UP_S * 1000))

    def assert_write_fails(self, client):
        self.await_event(client, select.POLLHUP)
        self.assertRaises(ConnectionError, client.send, MESSAGE)


@needs_own_broker
class ByDefault(EndCase):
    def test_after_a_stop_the_write_fails_and_the_reason_is_readable(self):
        client = self.connect()
        self.assertEqual(0, self.broker.stop())
        self.assert_write_fails(client)
        self.assertEqual(320, struct.unpack_from(">H", client.expect(10, 50))[0])
        self.assertRaises(Closed, client.read_frame)

    def test_after_a_kill_the_write_fails(self):
        client = self.connect()
        self.broker.kill()
        self.assert_write_fails(client)

    def test_data_that_waits_for_a_slow_reader_arrives_before_the_reset(self):
        client = self.connect()
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        client.declare_queue("q")
        body = b"x" * 30_000
        for _ in range(8):
            client.send(publish_bytes("", "q", body))
        self.assertEqual(8, client.message_count("q"))
        client.consume("q", no_ack=True)
        self.assertEqual(body, client.read_delivery().body)
        self.assertEqual(0, self.broker.stop())
        for _ in range(7):
            self.assertEqual(body, client.read_delivery().body)
        client.expect(10, 50)
        self.assert_write_fails(client)

    def test_a_client_that_closes_first_gets_no_reset(self):
        client = self.connect()
        client.send(method(0, 10, 50, bytes(7)))
        client.expect(10, 51)
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(b"", client.socket.recv(1))


@needs_own_broker
class WithOtherLingerSettings(EndCase):
    def test_the_connection_ends_with_fin(self):
        for setting in ("on=false", "timeout=5"):
            with self.subTest(setting):
                self.broker.stop()
                self.settings = (f"tcp_listen_options.linger.{setting}",)
                self.broker = self.new_broker().start()
                client = self.connect()
                self.assertEqual(0, self.broker.stop())
                self.await_event(client, select.POLLRDHUP)
                client.send(MESSAGE)


if __name__ == "__main__":
    leveret_broker.main()
