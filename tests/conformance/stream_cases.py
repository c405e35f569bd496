"""Streams over AMQP 0-9-1.

A stream delivers some time after the confirm, so no round trip proves that nothing more comes.
These cases publish one more message instead, and show that it is the next delivery.
"""

from cases import case
from amqp_wire import Field

# Streams have changed much since 3.10, which has no filters.
COMPATIBILITIES = ("4.2",)
STREAM = {"x-queue-type": "stream"}
ROW = "1.2/stream"
NAMES_VALUES = "Leveret's reply names the accepted values"
FAR_FUTURE = 4_000_000_000


def _publisher(t, *bodies, arguments=None):
    channel = t.connect().channel(awaits_confirms=True)
    channel.declare(t.q("s"), {**STREAM, **(arguments or {})}, durable=True)
    _publish(t, channel, *bodies)
    return channel


def _publish(t, channel, *bodies, **properties):
    for body in bodies:
        channel.publish("", t.q("s"), body, {"delivery_mode": 2, **properties})


def _reader(t, offset=None, arguments=None, prefetch=100):
    channel = t.connect().channel()
    channel.qos(prefetch)
    start = {} if offset is None else {"x-stream-offset": offset}
    channel.consume(t.q("s"), "c", {**start, **(arguments or {})})
    return channel


def _declare_each(t, *variants):
    connection = t.connect()
    for number, more in enumerate(variants):
        connection.channel().declare(t.q(f"s{number}"), {**STREAM, **more}, durable=True)


def _publish_regions(t, channel):
    for body, region in (("0", "eu"), ("1", "us"), ("2", None), ("3", "asia"), ("4", "eu")):
        _publish(t, channel, body, headers={"x-stream-filter-value": region} if region else {})


@case(ROW, "1.2/invalid-arguments")
def stream_properties(t):
    """A stream is durable and has a name. It is neither exclusive nor auto-delete."""
    connection = t.connect()
    for flags in ({}, {"durable": True, "exclusive": True}, {"durable": True, "auto_delete": True}):
        connection.channel().declare(t.q("s"), STREAM, **flags)
    connection.channel().declare("", STREAM, durable=True)


@case(ROW, "1.2/invalid-arguments")
def stream_foreign_arguments(t):
    """The arguments of other queue types are rejected."""
    _declare_each(t, {"x-message-ttl": 1000}, {"x-expires": 1000}, {"x-max-length": 1},
                  {"x-dead-letter-exchange": "x"}, {"x-max-priority": 5},
                  {"x-overflow": "reject-publish"}, {"x-single-active-consumer": True},
                  {"x-delivery-limit": 1}, {"x-queue-mode": "lazy"},
                  {"x-quorum-initial-group-size": 3})


@case(ROW, "1.0/unknown-arguments")
def stream_valid_arguments(t):
    """A stream accepts its own arguments and unknown ones."""
    _declare_each(t, *({"x-max-age": f"7{unit}"} for unit in "YMDhms"),
                  {"x-max-length-bytes": 0, "x-stream-max-segment-size-bytes": 3000},
                  {"x-stream-filter-size-bytes": 32, "x-initial-cluster-size": 5},
                  {"x-queue-leader-locator": "balanced", "x-consumer-timeout": 60000, "x-z": 1})


@case(ROW, "1.2/invalid-arguments", differs=NAMES_VALUES)
def stream_invalid_age(t):
    """x-max-age is a positive number and one unit."""
    _declare_each(t, *({"x-max-age": age} for age in ("7d", "7", "0s", "1h30m", 7)))


@case(ROW, "1.2/invalid-arguments", differs=NAMES_VALUES)
def stream_invalid_sizes(t):
    """Segments and filters have size limits."""
    _declare_each(t, {"x-stream-max-segment-size-bytes": Field("l", 3_000_000_001)},
                  {"x-stream-filter-size-bytes": 15}, {"x-stream-filter-size-bytes": 256})


@case(ROW, "1.2/invalid-arguments", differs=NAMES_VALUES)
def stream_invalid_numbers(t):
    """A negative length, a cluster size of 0 and an unknown locator."""
    _declare_each(t, {"x-max-length-bytes": -1}, {"x-initial-cluster-size": 0},
                  {"x-queue-leader-locator": "zzz"})


@case(ROW, "1.2/inequivalent",
      differs="Leveret compares x-max-age as a duration, as RabbitMQ does since 4.3.6")
def stream_redeclare(t):
    """A second declare repeats the type, age, length and sizes, except the filter's."""
    first = {**STREAM, "x-max-age": "1h", "x-max-length-bytes": 9000, "x-initial-cluster-size": 1,
             "x-stream-max-segment-size-bytes": 3000, "x-stream-filter-size-bytes": 32}
    connection = t.connect()
    for change in ({}, {}, {"x-stream-filter-size-bytes": 64}, {"x-max-age": "60m"},
                   {"x-max-length-bytes": 1}, {"x-stream-max-segment-size-bytes": 1},
                   {"x-initial-cluster-size": 2}):
        connection.channel().declare(t.q("s"), {**first, **change}, durable=True)
    for kind in ("stream", "classic", "quorum"):
        connection.channel().declare(t.q("plain"), {"x-queue-type": kind}, durable=True)


@case(ROW, "1.3/qos", "1.3/consume")
def stream_needs_prefetch(t):
    """A consumer has a prefetch count of its own, and acknowledges."""
    _publisher(t)
    t.connect().channel().consume(t.q("s"), "c")
    for own, shared, no_ack in ((0, 5, False), (5, 0, True), (5, 5, False)):
        channel = t.connect().channel()
        if own:
            channel.qos(own)
        if shared:
            channel.qos(shared, **{"global": True})
        channel.consume(t.q("s"), "c", no_ack=no_ack)


@case(ROW, "1.3/consume")
def stream_consumer_options(t):
    """x-priority is rejected. An exclusive consumer does not exclude others."""
    channel = _publisher(t)
    _reader(t, arguments={"x-priority": 1})
    readers = [t.connect().channel(), t.connect().channel()]
    for reader in readers:
        reader.qos(1)
        reader.consume(t.q("s"), "c", exclusive=True)
    _publish(t, channel, "0")
    for reader in readers:
        reader.receive()


@case(ROW, "1.3/get")
def stream_get_and_purge(t):
    """basic.get and queue.purge close the connection."""
    _publisher(t, "0").get(t.q("s"))
    t.connect().channel().call("queue.purge", queue=t.q("s"))


@case(ROW, "1.3/consume")
def stream_first_and_next(t):
    """Reading removes nothing. Without an offset, a consumer starts with the next message."""
    channel = _publisher(t, "0", "1")
    for _ in range(2):
        reader = _reader(t, "first")
        reader.receive(2)
        reader.ack(2, multiple=True)
        reader.cancel("c")
    readers = [_reader(t), _reader(t, "next")]
    _publish(t, channel, "2")
    for reader in readers:
        reader.receive()


@case(ROW, "1.3/consume")
def stream_last(t):
    """After single publishes, `last` is the newest message."""
    _publisher(t, "0", "1", "2")
    _reader(t, "last").receive()


@case(ROW, "1.3/consume")
def stream_numeric_offset(t):
    """An integer of any width is an exact offset."""
    _publisher(t, "0", "1", "2")
    for tag in "bsIl":
        _reader(t, Field(tag, 1)).receive(2)


@case(ROW, "1.3/consume")
def stream_offset_beyond_the_end(t):
    """A consumer waits for an offset that does not exist yet."""
    channel = _publisher(t, "0")
    reader = _reader(t, 3)
    _publish(t, channel, "1", "2", "3")
    reader.receive()


@case(ROW, "1.3/consume",
      differs="a negative offset means the last N messages; RabbitMQ starts at the oldest")
def stream_negative_offset(t):
    """A negative offset."""
    _publisher(t, "0", "1", "2")
    _reader(t, -2, prefetch=1).receive()


@case(ROW, "1.3/consume")
def stream_time_offsets(t):
    """A timestamp or an interval selects messages by their time of arrival."""
    channel = _publisher(t, "0", "1")
    _reader(t, Field("T", 1), prefetch=2).receive(2)
    _reader(t, "1h", prefetch=2).receive(2)
    reader = _reader(t, Field("T", FAR_FUTURE))
    _publish(t, channel, "2")
    reader.receive()


@case(ROW, "1.3/consume",
      differs="Leveret replies 406 with the accepted values; RabbitMQ mostly closes with 541")
def stream_invalid_offset(t):
    """Offsets that mean nothing."""
    _publisher(t)
    for offset in ("5", "zz", "FIRST", 1.5, True):
        _reader(t, offset)


@case(ROW, "1.3/acks", "1.3/qos")
def stream_settling_gives_credit(t):
    """Ack, nack and reject each allow one more delivery. Nothing is redelivered."""
    _publisher(t, *"01234")
    reader = _reader(t, "first", prefetch=1)
    for tag, settle in enumerate((reader.ack, reader.reject,
                                  lambda tag: reader.nack(tag, requeue=True),
                                  lambda tag: reader.reject(tag, requeue=True)), 1):
        reader.receive()
        settle(tag)
    reader.receive()


@case(ROW, "1.3/properties", "1.2/types")
def stream_keeps_the_route(t):
    """A delivery has its exchange and routing key. The offset replaces a publisher's header."""
    channel = _publisher(t)
    channel.exchange(t.x("x"), "topic")
    channel.bind(t.q("s"), t.x("x"), "a.#")
    channel.publish(t.x("x"), "a.b", "0", {"delivery_mode": 2, "headers": {"x-stream-offset": 9}})
    _reader(t, "first").receive()


@case(ROW, "1.2/expiration", "1.2/priority")
def stream_ignores_expiration_and_priority(t):
    """Both are delivered as properties, and have no effect."""
    channel = _publisher(t)
    _publish(t, channel, "0", expiration="1")
    _publish(t, channel, "1", priority=9)
    t.at_least_ms(20)
    _reader(t, "first").receive(2)


@case(ROW, "1.3/properties",
      differs="Leveret delivers a message unchanged; RabbitMQ converts it to AMQP 1.0 and back")
def stream_keeps_headers(t):
    """Arrays, tables, byte arrays, cluster_id and a missing delivery mode."""
    channel = _publisher(t)
    headers = {"array": [1], "bytes": Field("x", b"b"), "table": {"a": 1}}
    channel.publish("", t.q("s"), "0", {"headers": headers, "cluster_id": "c"})
    _reader(t, "first").receive()


@case(ROW, "1.3/tx")
def stream_transaction(t):
    """Only committed messages get an offset."""
    _publisher(t)
    channel = t.connect().channel()
    channel.call("tx.select")
    for body, end in (("lost", "tx.rollback"), ("kept", "tx.commit")):
        _publish(t, channel, body)
        channel.call(end)
    _reader(t, "first").receive()


@case(ROW, "1.3/consume")
def stream_filters(t):
    """A filter is a string or an array. Messages without a value match only on request."""
    _publish_regions(t, _publisher(t))
    _reader(t, "first", {"x-stream-filter": "eu"}).receive(2)
    _reader(t, "first", {"x-stream-filter": ["asia", "eu"]}).receive(3)
    _reader(t, "first", {"x-stream-filter": "eu", "x-stream-match-unfiltered": True}).receive(3)
    _reader(t, "first", {"x-stream-match-unfiltered": True}).receive(5)


@case(ROW, "1.3/consume", differs="Leveret numbers messages without gaps")
def stream_offsets_across_segments(t):
    """RabbitMQ skips an offset at the start of each segment."""
    _publisher(t, *["m" * 400] * 6, arguments={"x-stream-max-segment-size-bytes": 1000})
    _reader(t, "first").receive(6)


@case(ROW, "1.3/cancel-notify")
def stream_delete_cancels(t):
    """Deleting a stream cancels its consumers. A new stream of that name starts at offset 0."""
    channel = _publisher(t)
    reader = _reader(t)
    channel.call("queue.delete", queue=t.q("s"))
    reader.receive()
    _publisher(t, "0")
    _reader(t, "first").receive()


@case(ROW, "1.2/delete-if")
def stream_delete_if(t):
    """if-empty and if-unused with a message and a consumer."""
    channel = _publisher(t, "0")
    reader = _reader(t)
    channel.call("queue.delete", queue=t.q("s"), if_empty=True, if_unused=True)
    reader.receive()
