"""A client that passes over what it did not ask for, and tells a refusal."""

import selectors
import socket
import struct
import threading
import time
from typing import Iterable

from raw_amqp import FRAME_METHOD, Frame, RawConnection, entry, method, table

CAPABILITIES = ["connection.blocked", "consumer_cancel_notify"]
CHANNEL_CLOSE, CONNECTION_CLOSE = (20, 40), (10, 50)
BLOCKED, UNBLOCKED = (10, 60), (10, 61)

# Asks, as the cheapest call of all, for an exchange that is always there.
ANYTHING = b"\x00\x00\x0aamq.direct\x06direct\x01" + table([])


class Refused(Exception):
    """In the broker's words."""


class Unfair(Exception):
    """What became of the case is wrong, whatever the neighbour says."""


# RawConnection has no type annotations, and strict mypy rejects such a base.
class Client(RawConnection):  # type: ignore[misc]
    """Says that it understands connection.blocked."""

    _at: int  # RawConnection keeps its read offset in _buffer here.

    def __init__(self, port: int, user: str = "guest",
                 vhost: str = "/") -> None:
        """Users have their names as passwords."""
        self.blocked = ""  # by an alarm: why
        capabilities = table([entry(name, b"t", b"\x01")
                              for name in CAPABILITIES])
        super().__init__(
            f"127.0.0.1:{port}", user, user, vhost,
            properties=[entry("capabilities", b"F", capabilities)])

    def send(self, data: bytes) -> None:
        try:
            super().send(data)
        except (BrokenPipeError, ConnectionResetError):
            self.read_to_the_end()

    def offer(self, data: bytes, seconds: float) -> bool:
        """Sends; False where the broker holds it back for so long."""
        self.socket.settimeout(seconds)
        try:
            self.send(data)
            return True
        except socket.timeout:
            return False
        finally:
            self.socket.settimeout(None)

    def read_to_the_end(self) -> None:
        """Of a connection that the broker has closed."""
        try:
            while True:
                self.check(self.read_frame())
        except OSError:
            raise Refused("cut off without a word") from None

    def check(self, got: Frame) -> None:
        """Raises what a close says; knows of alarms."""
        if got.type != FRAME_METHOD:
            return
        what = struct.unpack_from(">HH", got.payload)
        if what in (CHANNEL_CLOSE, CONNECTION_CLOSE):
            code, length = struct.unpack_from(">HB", got.payload, 4)
            text = got.payload[7:7 + length].decode(errors="replace")
            raise Refused(f"{code} {text}")
        if what == BLOCKED:
            self.blocked = got.payload[5:].decode(errors="replace")
        elif what == UNBLOCKED:
            self.blocked = ""

    def expect(self, class_id: int, method_id: int) -> bytes:
        """The arguments of the next such method; others are passed over."""
        while True:
            try:
                got = self.read_frame()
            except ConnectionError:
                raise Refused("cut off without a word") from None
            self.check(got)
            if got.type == FRAME_METHOD and struct.unpack_from(
                    ">HH", got.payload) == (class_id, method_id):
                return bytes(got.payload[4:])

    def sync(self) -> None:
        """Until all that was sent is done, or refused."""
        self.call(40, 10, ANYTHING, 11)

    def sync_past(self) -> None:
        """The same behind millions of frames that nobody wants to see."""
        self.send(method(1, 40, 10, ANYTHING))
        answer = method(1, 40, 11)
        tail = bytes(self._buffer[self._at:])
        while not tail.endswith(answer):
            data = self.socket.recv(1 << 20)
            if not data:
                raise Refused("cut off behind " + repr(tail))
            tail = (tail + data)[-200:]
        self._buffer.clear()
        self._at = 0


class Reader(threading.Thread):
    """Takes all that comes for some clients, and looks at nothing."""

    def __init__(self, clients: Iterable[Client]) -> None:
        super().__init__(daemon=True)
        self.octets = 0
        self.selector = selectors.DefaultSelector()
        for client in clients:
            self.selector.register(client.socket, selectors.EVENT_READ)

    def run(self) -> None:
        room = bytearray(1 << 20)
        while self.selector.get_map():
            for key, _ in self.selector.select():
                taken = 0
                try:
                    # The kernel throws it away: nothing is copied.
                    taken = key.fileobj.recv_into(  # type: ignore[union-attr]
                        room, len(room), socket.MSG_TRUNC)
                except OSError:
                    pass
                self.octets += taken
                if not taken:
                    self.selector.unregister(key.fileobj)

    def await_octets(self, count: int) -> None:
        while self.octets < count and self.is_alive():
            time.sleep(0.01)
