"""Methods of AMQP in bytes, so that a case can put many into one write.

Declares and binds ask for no answer: Client.sync() tells how they went.
"""

from typing import Dict, List, Optional, Union

import amqp_wire

Value = Union[bool, int, str, "Table", List["Value"]]
Table = Dict[str, Value]

DURABLE, EXCLUSIVE = 1, 2


def method(name: str, channel: int = 1, **values: Value) -> bytes:
    return bytes(amqp_wire.method_frame(channel, name, values))


def open_channel(channel: int) -> bytes:
    return method("channel.open", channel)


def declare_exchange(name: str, kind: str, arguments: Table = {}, bits: int = 0) -> bytes:
    return method("exchange.declare", exchange=name, type=kind, durable=bits & DURABLE,
                  nowait=True, arguments=arguments)


def declare_queue(name: str, arguments: Table = {}, bits: int = 0, channel: int = 1) -> bytes:
    return method("queue.declare", channel, queue=name, durable=bits & DURABLE,
                  exclusive=bits & EXCLUSIVE, nowait=True, arguments=arguments)


def bind(queue: str, exchange: str, key: str = "", arguments: Table = {}) -> bytes:
    return method("queue.bind", queue=queue, exchange=exchange, routing_key=key, nowait=True,
                  arguments=arguments)


def bind_exchange(destination: str, source: str, key: str = "") -> bytes:
    return method("exchange.bind", destination=destination, source=source, routing_key=key,
                  nowait=True)


def ask_for_queue(name: str) -> bytes:
    """A passive declare, which is answered."""
    return method("queue.declare", queue=name, passive=True)


def publish(exchange: str, key: str, body: bytes = b"x",
            headers: Optional[Table] = None, persistent: bool = False,
            expiration_ms: Optional[int] = None, channel: int = 1,
            mandatory: bool = False) -> bytes:
    properties: Table = {} if headers is None else {"headers": headers}
    if persistent:
        properties["delivery_mode"] = 2
    if expiration_ms is not None:
        properties["expiration"] = str(expiration_ms)
    route = {"exchange": exchange, "routing_key": key, "mandatory": mandatory}
    return bytes(amqp_wire.publish_frames(channel, route, properties, body))


def get(queue: str, no_ack: bool = False, channel: int = 1) -> bytes:
    return method("basic.get", channel, queue=queue, no_ack=no_ack)


def consume(queue: str, tag: str, no_ack: bool = False, channel: int = 1) -> bytes:
    """Without an answer."""
    return method("basic.consume", channel, queue=queue, consumer_tag=tag, no_ack=no_ack,
                  nowait=True)


def recover() -> bytes:
    """All that is not acknowledged goes back to its queue."""
    return method("basic.recover", requeue=True)


def ack_all() -> bytes:
    return method("basic.ack", multiple=True)


def nack_all(requeue: bool) -> bytes:
    return method("basic.nack", multiple=True, requeue=requeue)


def purge(queue: str) -> bytes:
    return method("queue.purge", queue=queue, nowait=True)


def delete_queue(queue: str) -> bytes:
    return method("queue.delete", queue=queue, nowait=True)
