"""A stream and links, which versions store since 0.3.0, and whether a broker still has them."""

import hashlib

import pika

from polling import await_true
from released_contents import GIVE_UP_S, PERSISTENT, ask, connect

STREAM_LENGTH = 2000
READ_BEFORE = 10
REMEMBERED = {"x-stream-offset": "first", "x-stream-automatic-offset-tracking": True}
LOCAL = {"src-uri": "amqp://", "dest-uri": "amqp://"}


def fill(broker):
    """Requires that released_contents.fill() has run."""
    with connect(broker) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("log", durable=True, arguments={"x-queue-type": "stream"})
        for number in range(STREAM_LENGTH):
            channel.basic_publish("", "log", f"{number} ".encode() * 100, pika.BasicProperties(
                delivery_mode=2, headers={"x-stream-filter-value": "ab"[number % 2]}))
        for name in ("from", "to", "copy of log"):
            channel.queue_declare(name, durable=True)
        channel.exchange_declare("federated", "fanout", durable=True)
        channel.queue_bind("to", "federated")
    _read(broker, READ_BEFORE, REMEMBERED, acknowledges=True)
    for path, value in {
            "shovel/%2F/queue": {**LOCAL, "src-queue": "from", "dest-queue": "to"},
            "shovel/%2F/stream": {**LOCAL, "src-queue": "log", "dest-queue": "copy of log",
                                  "src-consumer-args": {"x-stream-offset": "first"}},
            "federation-upstream/%2F/near": {"uri": "amqp://", "exchange": "amq.fanout"},
    }.items():
        ask(broker, "PUT", f"parameters/{path}", {"value": value})
    ask(broker, "PUT", "policies/%2F/federate", {
        "pattern": "^federated$", "apply-to": "exchanges",
        "definition": {"federation-upstream": "near"}})
    _await_links(broker)


def contents(broker):
    """Returns what `expected.json` has under `links`. It waits until every link moves messages."""
    _await_links(broker)
    whole = _read(broker, STREAM_LENGTH, {"x-stream-offset": "first"})
    (headers, _), = _read(broker, 1, REMEMBERED)
    return {"stream": hashlib.sha256(repr(whole).encode()).hexdigest(),
            "next offset of the reader": dict(headers)["x-stream-offset"]}


def _read(broker, count, arguments, acknowledges=False):
    """Returns the headers and bodies of `count` messages of the stream."""
    found = []
    with connect(broker) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=count)

        def on_message(_, method, properties, body):
            if len(found) < count:
                found.append((sorted(properties.headers.items()), body))
                if acknowledges:
                    channel.basic_ack(method.delivery_tag)
            if len(found) == count:
                channel.stop_consuming()

        connection.call_later(GIVE_UP_S, channel.stop_consuming)
        channel.basic_consume("log", on_message, consumer_tag="reader", arguments=arguments)
        channel.start_consuming()
    return found


def _await_links(broker):
    def states():
        return ([row["state"] for row in ask(broker, "GET", "shovels")]
                + [row["status"] for row in ask(broker, "GET", "federation-links")])

    await_true(lambda: states() == ["running"] * 3, lambda: f"the links are {states()}")
    with connect(broker) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for exchange, key in (("", "from"), ("amq.fanout", "")):
            def arrives():
                channel.basic_publish(exchange, key, exchange.encode(), PERSISTENT)
                taken = iter(lambda: channel.basic_get("to", auto_ack=True)[2], None)
                return exchange.encode() in list(taken)

            await_true(arrives, lambda: f"nothing arrives through '{exchange}' and '{key}'")
        # A link may repeat messages, but must not skip any.
        await_true(lambda: channel.queue_declare("copy of log", passive=True).method.message_count
                   >= STREAM_LENGTH, lambda: "the stream is not copied")
