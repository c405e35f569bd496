"""The test kit: a broker with a record, a clock and faults that the test controls.

    with leveret.test() as mq:
        place_order(mq.url)
        mq.expect("publish", exchange="orders")

A duration is a number of seconds or a timedelta. Timeouts are in real time.
"""

from __future__ import annotations

import base64
import json as json_module
import os
import sys
from datetime import timedelta
from typing import Any, Mapping, Sequence, Union
from urllib.parse import quote

from .broker import setting_text
from .events import Event, Message, parse_event, parse_message
from .kit_process import KitError, KitProcess

Duration = Union[float, timedelta]

_NO_JSON = object()
# The HTTP API ignores any other property, which would hide a mistyped name.
_PROPERTIES = ("content_type", "content_encoding", "headers", "delivery_mode", "priority",
               "correlation_id", "reply_to", "expiration", "message_id", "timestamp", "type",
               "user_id", "app_id", "cluster_id")


def _milliseconds(duration: Duration) -> int:
    if not isinstance(duration, timedelta):
        duration = timedelta(seconds=duration)
    return round(duration / timedelta(milliseconds=1))


def _settle_request(timeout: Duration, empty: Sequence[str],
                    ignore_auto_ack: bool) -> dict[str, Any]:
    return {"timeout_ms": _milliseconds(timeout), "ignore_auto_ack": ignore_auto_ack,
            "empty": [empty] if isinstance(empty, str) else list(empty)}


class Fault:
    """A fault rule. As a context manager, it is released at the end of the block."""

    def __init__(self, broker: TestBroker, identifier: int) -> None:
        self._broker = broker
        self.id = identifier

    @property
    def fired(self) -> int:
        """How often the rule has fired."""
        for rule in self._broker.call("GET", "/test/faults")["faults"]:
            if rule["id"] == self.id:
                return int(rule["fired"])
        raise KitError(f"a reset has removed the rule {self.id}", "not_found")

    def release(self) -> None:
        """Ends the rule, and lets everything that it holds continue."""
        self._broker.call("DELETE", f"/test/faults/{self.id}")

    def __enter__(self) -> Fault:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Node:
    """One node of a test broker. It keeps its ports and its store while it is down."""

    def __init__(self, broker: TestBroker, fields: Mapping[str, Any]) -> None:
        self._broker = broker
        self.index: int = fields["index"]
        self.name: str = fields["name"]
        self.url: str = fields["amqp_url"]
        self.sqs_url: str = fields["sqs_url"]
        self.management_url: str = fields["management_url"]

    def stop(self) -> None:
        """Closes the node's connections with code 320, and keeps everything durable."""
        self._do("stop")

    def crash(self) -> None:
        """Drops the node's connections, and loses what it has not committed."""
        self._do("crash")

    def start(self) -> None:
        """Starts the node again."""
        self._do("start")

    def isolate(self) -> None:
        """Cuts the links to the other nodes until heal(). Clients stay connected."""
        self._do("isolate")

    def __repr__(self) -> str:
        return f"<Node {self.index} {self.name}>"

    def _do(self, action: str) -> None:
        self._broker.call("POST", f"/test/nodes/{self.index}", {"do": action})


class TestBroker:
    """A broker in memory for one test. It runs until close(), or until this program ends.

    `definitions` is a file, a folder, or the parsed content of such a file. `like` is
    "rabbitmq", "3.13", "4.2" or "leveret". `settings` are keys and values as in leveret.conf.
    `log` sends the broker's log to standard error.

    As a context manager, it prints report() if the block raises an exception, and calls
    verify() otherwise.
    """

    __test__ = False  # This keeps pytest from collecting the class.

    def __init__(self, *, definitions: str | os.PathLike[str] | Mapping[str, Any] | None = None,
                 nodes: int = 1, like: str = "rabbitmq",
                 settings: Mapping[str, object] | None = None,
                 record_bytes: int | None = None, log: bool = False) -> None:
        options = ["--nodes", str(nodes), "--like", like]
        for key, value in (settings or {}).items():
            options += ["--set", f"{key}={setting_text(value)}"]
        if isinstance(definitions, (str, os.PathLike)):
            options += ["--definitions", os.fspath(definitions)]
        if record_bytes is not None:
            options += ["--record-bytes", str(record_bytes)]
        self._process = KitProcess([*options, "--log"] if log else options)
        description = self._process.description
        self.url: str = description["amqp_url"]
        self.http_url: str = description["http_url"]
        self.sqs_url: str = description["sqs_url"]
        self.token: str = description["token"]
        self.nodes = [Node(self, fields) for fields in description["nodes"]]
        self.urls = [node.url for node in self.nodes]
        self._vhost = quote(description["vhost"], safe="")
        if isinstance(definitions, Mapping):
            try:
                self.define(definitions)
            except BaseException:
                self.close()
                raise

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Calls a route of the kit or of the HTTP API, and returns the parsed reply."""
        __tracebackhide__ = True
        return self._process.call(method, path, body)

    def define(self, definitions: Mapping[str, Any]) -> None:
        """Imports exchanges, queues, bindings and policies in the format of a definitions file."""
        self.call("POST", "/api/definitions", dict(definitions))

    def publish(self, exchange: str, routing_key: str, body: str | bytes = b"", *,
                json: object = _NO_JSON, **properties: Any) -> bool:
        """Publishes a message, and returns whether it has reached a queue.

        `properties` are AMQP's, such as `headers` and `message_id`. The message is persistent
        unless `delivery_mode` is 1.
        """
        __tracebackhide__ = True
        for key in properties:
            if key not in _PROPERTIES:
                raise TypeError(f"unknown property {key!r}; there are {', '.join(_PROPERTIES)}")
        if not isinstance(body, (str, bytes, bytearray, memoryview)):
            raise TypeError("a body is a string or bytes; pass other values as json=")
        if json is not _NO_JSON:
            if body:
                raise TypeError("publish() takes either a body or json")
            body = json_module.dumps(json)
            properties.setdefault("content_type", "application/json")
        data = body.encode() if isinstance(body, str) else body
        name = quote(exchange or "amq.default", safe="")
        reply = self.call("POST", f"/api/exchanges/{self._vhost}/{name}/publish", {
            "routing_key": routing_key, "properties": {"delivery_mode": 2, **properties},
            "payload": base64.b64encode(data).decode(), "payload_encoding": "base64"})
        return bool(reply["routed"])

    def messages(self, queue: str, count: int = 1000) -> list[Message]:
        """Returns the queue's first ready messages. They are requeued as redelivered."""
        __tracebackhide__ = True
        reply = self.call("POST", f"/api/queues/{self._vhost}/{quote(queue, safe='')}/get",
                          {"count": count, "ackmode": "ack_requeue_true", "encoding": "base64"})
        return [parse_message(fields, "payload") for fields in reply]

    def events(self, kind: str | None = None, **where: Any) -> list[Event]:
        """Returns the recorded events that match, oldest first.

        `where` has fields of Event, such as `queue`, and a list matches any of its values. With
        `after`, only events with a higher number match. `count` and `timeout` wait as in expect().
        """
        __tracebackhide__ = True
        if "timeout" in where:
            where["timeout_ms"] = _milliseconds(where.pop("timeout"))
        query = where if kind is None else {"kind": kind, **where}
        return [parse_event(one) for one in self.call("POST", "/test/events", query)["events"]]

    def expect(self, kind: str | None = None, count: int = 1, timeout: Duration = 5,
               **where: Any) -> list[Event]:
        """Waits until `count` events match, past ones included, and returns all that do."""
        __tracebackhide__ = True
        return self.events(kind, count=count, timeout=timeout, **where)

    def published(self, name: str | None = None, **where: Any) -> list[Message]:
        """Returns the messages published so far, oldest first. The filter is that of events().

        `name` is an exchange, or a queue that is addressed through the default exchange.
        """
        __tracebackhide__ = True
        if name is not None and "count" in where:
            raise TypeError("published() does not wait for a name; use expect('publish', ...)")
        return [event.message for event in self.events("publish", **where)
                if event.message and name in (None, event.exchange,
                                              event.exchange or event.routing_key)]

    def settle(self, timeout: Duration = 5, *, empty: Sequence[str] = (),
               ignore_auto_ack: bool = False) -> None:
        """Waits until consumers have acknowledged everything that they can receive.

        The queues in `empty` must be empty even if they have no consumer. An automatic ack hides
        when the work ends, so it is an error unless `ignore_auto_ack` is set.
        """
        __tracebackhide__ = True
        self.call("POST", "/test/settle", _settle_request(timeout, empty, ignore_auto_ack))

    def advance(self, duration: Duration = 0, *, settle: bool = False,
                timeout: Duration = 5, empty: Sequence[str] = (), ignore_auto_ack: bool = False,
                **units: float) -> None:
        """Moves the clock by `duration` plus `units`, which are timedelta's, such as `minutes`.

        With `settle`, it settles before the first deadline on the way and after each one.
        """
        __tracebackhide__ = True
        total = _milliseconds(duration) + _milliseconds(timedelta(**units))
        self.call("POST", "/test/clock", {"advance_ms": total, "settle": settle,
                                          **_settle_request(timeout, empty, ignore_auto_ack)})

    def freeze(self, frozen: bool = True) -> None:
        """Stops the clock, so that only advance() moves it. freeze(False) lets it run again."""
        self.call("POST", "/test/clock", {"freeze": frozen})

    def fault(self, do: str, **rule: Any) -> Fault:
        """Adds a rule, for example fault("nack", exchange="orders", skip=2, times=1)."""
        __tracebackhide__ = True
        return Fault(self, self.call("POST", "/test/faults", {"do": do, **rule})["id"])

    def block(self, **rule: Any) -> Fault:
        """Blocks publishers, as a resource alarm does, until the fault is released."""
        return self.fault("block", **rule)

    def node(self, index: int) -> Node:
        """Returns a node. The first has the index 0."""
        return self.nodes[index]

    def leader_of(self, queue: str, timeout: Duration = 5) -> Node:
        """Waits until a reachable node leads or owns the queue, and returns that node."""
        __tracebackhide__ = True
        query = {"queue": queue, "timeout_ms": _milliseconds(timeout)}
        return self.node(self.call("POST", "/test/leader", query)["node"])

    def isolate(self, index: int) -> None:
        """Cuts a node's links to the other nodes."""
        self.node(index).isolate()

    def heal(self) -> None:
        """Restores all links between the nodes."""
        self.call("POST", "/test/heal")

    def stop(self) -> None:
        """Stops every node, as an operator would. start() brings them back."""
        for node in self.nodes:
            node.stop()

    def crash(self) -> None:
        """Crashes every node. start() brings them back."""
        for node in self.nodes:
            node.crash()

    def start(self) -> None:
        """Starts the nodes that are down, on their old ports."""
        for node in self.nodes:
            node.start()

    def reset(self) -> None:
        """Empties the queues, the record and the rules. Definitions and connections stay."""
        self.call("POST", "/test/reset")

    def report(self) -> str:
        """Returns the last events and the queues as text, or the reason why it cannot."""
        try:
            return str(self.call("GET", "/test/report")["text"])
        except KitError as error:
            return str(error)

    def verify(self) -> None:
        """Raises KitError if a fault rule has never fired."""
        __tracebackhide__ = True
        unfired = self.call("GET", "/test/report")["unfired"]
        if unfired:
            rules = "; ".join(rule["description"] for rule in unfired)
            raise KitError(f"a fault rule never fired: {rules}", "unfired")

    @property
    def closed(self) -> bool:
        """Whether close() has been called."""
        return self._process.closed

    def close(self) -> None:
        """Ends the broker for good. A second call does nothing."""
        self._process.close()

    def __enter__(self) -> TestBroker:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        __tracebackhide__ = True
        if self.closed:
            return
        passed = False
        try:
            if failure is None:
                self.verify()
                passed = True
        finally:
            # A failure of pytest.raises() or pytest.fail() is not an Exception.
            if not passed and failure not in (KeyboardInterrupt, GeneratorExit):
                print(self.report(), file=sys.stderr)
            self.close()
