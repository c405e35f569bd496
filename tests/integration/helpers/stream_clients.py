"""Publishes to a stream and reads it with pika."""

import collections

import pika

from polling import GIVE_UP_S


STREAM = {"x-queue-type": "stream"}
TRACKED = {"x-stream-automatic-offset-tracking": True}

Delivery = collections.namedtuple("Delivery", "offset body headers tag")


def declare(connection, name="s", arguments=None):
    """Returns a channel that waits for the confirm of each publish."""
    channel = connection.channel()
    channel.queue_declare(name, durable=True, arguments={**STREAM, **(arguments or {})})
    channel.confirm_delivery()
    return channel


def append(connection, numbers, name="s", headers=lambda number: None, size=0):
    """Publishes the numbers in one burst, and returns when they are stored."""
    with connection.channel() as channel:
        channel.tx_select()
        for number in numbers:
            channel.basic_publish("", name, (b"%d" % number).ljust(size),
                                  pika.BasicProperties(headers=headers(number)))
        channel.tx_commit()


class Reader:
    """A consumer on a channel of its own."""

    def __init__(self, connection, offset=None, arguments=None, name="s", tag=None, prefetch=100):
        self.connection = connection
        self.channel = connection.channel()
        self.channel.basic_qos(prefetch_count=prefetch)
        self._arrived = collections.deque()
        start = {} if offset is None else {"x-stream-offset": offset}
        self.channel.basic_consume(name, self._on_message, consumer_tag=tag,
                                   arguments={**start, **(arguments or {})})

    def _on_message(self, _, method, properties, body):
        headers = dict(properties.headers)
        offset = headers.pop("x-stream-offset")
        self._arrived.append(Delivery(offset, body, headers, method.delivery_tag))

    def next(self, ack=True):
        for _ in range(GIVE_UP_S):
            if not self._arrived:
                self.connection.process_data_events(1)
            if self._arrived:
                delivery = self._arrived.popleft()
                if ack:
                    self.channel.basic_ack(delivery.tag)
                return delivery
        raise AssertionError("the stream delivers nothing")

    def numbers(self, count):
        """Reads messages whose body is their offset."""
        deliveries = [self.next() for _ in range(count)]
        assert all(int(one.body) == one.offset for one in deliveries), deliveries
        return [one.offset for one in deliveries]
