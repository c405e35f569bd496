"""Methods of AMQP in octets, so that a case can put many into one write.

Declares and binds ask for no answer: Client.sync() tells how they went.
"""

import struct
from typing import Callable, Dict, List, Optional, Protocol, Union

import raw_amqp
from raw_amqp import FRAME_BODY, FRAME_HEADER

Value = Union[bool, int, str, "Table", List["Value"]]
Table = Dict[str, Value]

PASSIVE, DURABLE, EXCLUSIVE, AUTO_DELETE, NO_WAIT = 1, 2, 4, 8, 16
RESERVED = b"\x00\x00"
HEADERS, DELIVERY_MODE, EXPIRATION = 0x2000, 0x1000, 0x0100
FRAME_MAX = 131_072


class MethodEncoder(Protocol):
    """This is the signature of raw_amqp.method."""

    def __call__(self, channel: int, class_id: int, method_id: int,
                 arguments: bytes = b"") -> bytes:
        """Returns the method as one frame."""


# raw_amqp has no type annotations, so its encoders get their types here.
frame: Callable[[int, int, bytes], bytes] = raw_amqp.frame
long_string: Callable[[Union[str, bytes]], bytes] = raw_amqp.long_string
method: MethodEncoder = raw_amqp.method
short_string: Callable[[str], bytes] = raw_amqp.short_string


def field(value: Value) -> bytes:
    if isinstance(value, bool):
        return b"t" + bytes([value])
    if isinstance(value, int):
        return b"l" + struct.pack(">q", value)
    if isinstance(value, dict):
        return b"F" + fields(value)
    if isinstance(value, list):
        return b"A" + long_string(b"".join(map(field, value)))
    return b"S" + long_string(value)


def fields(values: Table) -> bytes:
    return long_string(b"".join(short_string(name) + field(value)
                                for name, value in values.items()))


def open_channel(channel: int) -> bytes:
    return method(channel, 20, 10, b"\x00")


def close_ok(channel: int) -> bytes:
    """To a broker that closes the channel."""
    return method(channel, 20, 41)


def declare_exchange(name: str, kind: str, arguments: Table = {},
                     bits: int = 0) -> bytes:
    return method(1, 40, 10, RESERVED + short_string(name) +
                  short_string(kind) + bytes([bits | NO_WAIT]) +
                  fields(arguments))


def declare_queue(name: str, arguments: Table = {}, bits: int = 0,
                  channel: int = 1) -> bytes:
    return method(channel, 50, 10, RESERVED + short_string(name) +
                  bytes([bits | NO_WAIT]) + fields(arguments))


def bind(queue: str, exchange: str, key: str = "",
         arguments: Table = {}) -> bytes:
    return method(1, 50, 20, RESERVED + short_string(queue) +
                  short_string(exchange) + short_string(key) + b"\x01" +
                  fields(arguments))


def bind_exchange(destination: str, source: str, key: str = "") -> bytes:
    return method(1, 40, 30, RESERVED + short_string(destination) +
                  short_string(source) + short_string(key) + b"\x01" +
                  fields({}))


def ask_for_queue(name: str) -> bytes:
    """A passive declare, which is answered."""
    return method(1, 50, 10, RESERVED + short_string(name) +
                  bytes([PASSIVE]) + fields({}))


def publish(exchange: str, key: str, body: bytes = b"x",
            headers: Optional[Table] = None, persistent: bool = False,
            expiration_ms: Optional[int] = None, channel: int = 1,
            mandatory: bool = False) -> bytes:
    flags, properties = 0, b""
    if headers is not None:
        flags, properties = HEADERS, fields(headers)
    if persistent:
        flags, properties = flags | DELIVERY_MODE, properties + b"\x02"
    if expiration_ms is not None:
        flags |= EXPIRATION
        properties += short_string(str(expiration_ms))
    head = struct.pack(">HHQH", 60, 0, len(body), flags) + properties
    frames = [method(channel, 60, 40, RESERVED + short_string(exchange) +
                     short_string(key) + bytes([mandatory])),
              frame(FRAME_HEADER, channel, head)]
    for at in range(0, len(body), FRAME_MAX - 8):
        frames.append(frame(FRAME_BODY, channel,
                            body[at:at + FRAME_MAX - 8]))
    return b"".join(frames)


def get(queue: str, no_ack: bool = False, channel: int = 1) -> bytes:
    return method(channel, 60, 70,
                  RESERVED + short_string(queue) + bytes([no_ack]))


def consume(queue: str, tag: str, no_ack: bool = False,
            channel: int = 1) -> bytes:
    """Without an answer."""
    return method(channel, 60, 20, RESERVED + short_string(queue) +
                  short_string(tag) + bytes([no_ack << 1 | 0b1000]) +
                  fields({}))


def recover() -> bytes:
    """All that is not acknowledged goes back to its queue."""
    return method(1, 60, 110, b"\x01")


def ack_all() -> bytes:
    """All that the channel was handed."""
    return method(1, 60, 80, struct.pack(">QB", 0, 1))


def nack_all(requeue: bool) -> bytes:
    return method(1, 60, 120, struct.pack(">QB", 0, 1 | requeue << 1))


def purge(queue: str) -> bytes:
    return method(1, 50, 30, RESERVED + short_string(queue) + b"\x01")


def delete_queue(queue: str) -> bytes:
    return method(1, 50, 40, RESERVED + short_string(queue) + b"\x04")


def delete_exchange(exchange: str) -> bytes:
    return method(1, 40, 20, RESERVED + short_string(exchange) + b"\x02")
