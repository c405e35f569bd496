"""The test kit: a broker with a record, a clock and faults that the test controls.

    with leveret.test() as mq:
        place_order(mq.url)
        mq.expect("publish", exchange="orders")

A duration is a number of seconds or a timedelta. Timeouts are in real time.
"""

from __future__ import annotations

import base64
import difflib
import inspect
import json as json_module
import os
import sys
import time
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from typing import Any, Callable, Mapping, Sequence, Union
from urllib.parse import quote

from .broker import setting_text
from .events import Event, Message, parse_event, parse_message
from .kit_process import KitError, run_ctl, start_process

Duration = Union[float, timedelta]

_NO_JSON = object()
_UNITS = ("weeks", "days", "hours", "minutes", "seconds", "milliseconds", "microseconds")
# The HTTP API ignores any other property, which would hide a mistyped name.
_PROPERTIES = ("content_type", "content_encoding", "headers", "delivery_mode", "priority",
               "correlation_id", "reply_to", "expiration", "message_id", "timestamp", "type",
               "user_id", "app_id", "cluster_id")


def _milliseconds(duration: Duration) -> int:
    if isinstance(duration, bool) or not isinstance(duration, (int, float, timedelta)):
        raise TypeError(f"a duration is a number of seconds or a timedelta, not {duration!r}")
    if not isinstance(duration, timedelta):
        duration = timedelta(seconds=duration)
    return round(duration / timedelta(milliseconds=1))


def _names(names: Sequence[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def _require(name: str, value: object, *types: type) -> None:
    if not isinstance(value, types):
        expected = " or ".join(one.__name__ for one in types if one.__name__ != "NoneType")
        raise TypeError(f"{name} must be a {expected}, not {value!r}")


def _check_predicate(predicate: object) -> None:
    if not callable(predicate) or any(is_lazy(predicate) for is_lazy in (
            inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)):
        raise TypeError(f"predicate must be a function that is not async, not {predicate!r}")


def _is_true(verdict: object) -> bool:
    """Rejects a result that is true before it has been computed."""
    if inspect.isawaitable(verdict) or isinstance(verdict, (Iterator, AsyncIterator)):
        raise TypeError(f"a predicate has returned {verdict!r}, which is always true")
    return bool(verdict)


def _settle_request(timeout: Duration, empty: Sequence[str], ignore_auto_ack: bool,
                    ignore_lost_consumers: bool) -> dict[str, Any]:
    return {"timeout_ms": _milliseconds(timeout), "empty": _names(empty),
            "ignore_auto_ack": ignore_auto_ack, "ignore_lost_consumers": ignore_lost_consumers}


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
        self.stomp_url: str = fields["stomp_url"]
        self.web_stomp_url: str = fields["web_stomp_url"]
        self.mqtt_url: str = fields["mqtt_url"]
        self.web_mqtt_url: str = fields["web_mqtt_url"]
        self.management_url: str = fields["management_url"]
        self.ctl_dir: str | None = fields.get("ctl_dir")

    def ctl(self, *words: str) -> str:
        """Runs `leveret ctl` on this node, and returns its output. A failure raises KitError."""
        __tracebackhide__ = True
        if self.ctl_dir is None:
            raise KitError("ctl needs a writable temporary directory; set TMPDIR", "unavailable")
        return run_ctl(self.ctl_dir, words)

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
    "rabbitmq", "3.13", "4.2" or "leveret". With `strict`, only the features of that RabbitMQ and
    of `plugins` exist. `settings` are keys and values as in leveret.conf. With `tls`, the URLs are
    amqps, and clients must trust `ca_file`. `log` sends the broker's log to standard error.

    As a context manager, it prints report() if the block raises an exception, and calls
    verify() otherwise.
    """

    __test__ = False  # This keeps pytest from collecting the class.

    def __init__(self, *, definitions: str | os.PathLike[str] | Mapping[str, Any] | None = None,
                 nodes: int = 1, like: str = "rabbitmq", strict: bool = False,
                 plugins: Sequence[str] = (), settings: Mapping[str, object] | None = None,
                 tls: bool = False, record_bytes: int | None = None, log: bool = False) -> None:
        _require("definitions", definitions, str, os.PathLike, Mapping, type(None))
        _require("like", like, str)
        options = ["--nodes", str(nodes), "--like", like]
        for flag, is_set in {"strict": strict, "tls": tls, "log": log}.items():
            _require(flag, is_set, bool, int, type(None))
            options += [f"--{flag}"] if is_set else []
        for plugin in _names(plugins):
            options += ["--plugins", plugin]
        for key, value in (settings or {}).items():
            options += ["--set", f"{key}={setting_text(value)}"]
        if isinstance(definitions, (str, os.PathLike)):
            options += ["--definitions", os.fspath(definitions)]
        if record_bytes is not None:
            options += ["--record-bytes", str(record_bytes)]
        self._process = start_process(options)
        description = self._process.description
        self.url: str = description["amqp_url"]
        self.http_url: str = description["http_url"]
        self.sqs_url: str = description["sqs_url"]
        self.stomp_url: str = description["stomp_url"]
        self.web_stomp_url: str = description["web_stomp_url"]
        self.mqtt_url: str = description["mqtt_url"]
        self.web_mqtt_url: str = description["web_mqtt_url"]
        self.token: str = description["token"]
        self.ca_file: str | None = description.get("ca_file")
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

    def ctl(self, *words: str) -> str:
        """Runs `leveret ctl` on the first node, and returns its output."""
        __tracebackhide__ = True
        return self.node(0).ctl(*words)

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
                nearest, = difflib.get_close_matches(key, _PROPERTIES, 1, 0)
                raise TypeError(f"unknown property {key!r}; did you mean {nearest!r}? "
                                f"The choices are {', '.join(_PROPERTIES)}")
        _require("exchange", exchange, str)
        _require("routing_key", routing_key, str)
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
        """Returns the queue's first ready messages in the order of delivery. It changes nothing."""
        __tracebackhide__ = True
        reply = self.call("POST", "/test/messages", {"queue": queue, "count": count})
        return [parse_message(fields) for fields in reply["messages"]]

    def wait_for_consumer(self, queue: str, count: int = 1, timeout: Duration = 5) -> None:
        """Waits until the queue has `count` consumers."""
        __tracebackhide__ = True
        self.call("POST", "/test/consumers",
                  {"queue": queue, "count": count, "timeout_ms": _milliseconds(timeout)})

    def events(self, kind: str | None = None, *, predicate: Callable[[Event], object] | None = None,
               **where: Any) -> list[Event]:
        """Returns the recorded events that match, oldest first.

        `where` has fields of Event, such as `queue`, and a list matches any of its values. The
        dictionaries `headers` and `json` name keys that the message's headers or body must have.
        With `after`, only events with a higher number match. `predicate` gets each event that
        matches the rest. `count` and `timeout` wait as in expect().
        """
        __tracebackhide__ = True
        if "timeout" in where:
            where["timeout_ms"] = _milliseconds(where.pop("timeout"))
        if where.get("count") == 0:
            where["expects_none"] = True
        query = where if kind is None else {"kind": kind, **where}
        if predicate is None:
            return [parse_event(one) for one in self.call("POST", "/test/events", query)["events"]]
        _check_predicate(predicate)
        return self._events_that_satisfy(predicate, query)

    def _events_that_satisfy(self, predicate: Callable[[Event], object],
                             query: dict[str, Any]) -> list[Event]:
        """The broker cannot run a predicate, so each round asks it for the missing number."""
        __tracebackhide__ = True
        count = query.get("count") or 0
        deadline = time.monotonic() + query.get("timeout_ms", 5000) / 1000
        found: list[Event] = []
        while True:
            reply = self.call("POST", "/test/events", query)
            found += [one for one in map(parse_event, reply["events"]) if _is_true(predicate(one))]
            if len(found) >= count:
                return found
            left = deadline - time.monotonic()
            if left <= 0:
                raise KitError(f"{len(found)} of {count} expected events satisfy the predicate",
                               "timeout")
            query.update(after=reply["last"], count=count - len(found),
                         timeout_ms=_milliseconds(left))

    def expect(self, kind: str | None = None, count: int = 1, timeout: Duration | None = None,
               **where: Any) -> list[Event]:
        """Waits until `count` events match, past ones included, and returns all that do.

        The default timeout is five seconds. A count of 0 fails if an event matches now, or
        within a timeout that is given.
        """
        __tracebackhide__ = True
        _require("count", count, int)
        if timeout is not None:
            where["timeout"] = timeout
        found = self.events(kind, count=count, **where)
        if count == 0 and found:
            raise KitError(f"expected no event, but {len(found)} match", "unexpected")
        return found

    def published(self, name: str | None = None, *,
                  predicate: Callable[[Message], object] | None = None,
                  **where: Any) -> list[Message]:
        """Returns the messages published so far, oldest first. The filter is that of events().

        `name` is an exchange, or a queue that is addressed through the default exchange.
        `predicate` gets each message.
        """
        __tracebackhide__ = True
        _require("name", name, str, type(None))
        if name is not None and "count" in where:
            raise TypeError("published() does not wait for a name; use expect('publish', ...)")
        if predicate is not None:
            _check_predicate(predicate)

        def is_wanted(event: Event) -> object:
            return (name in (None, event.exchange, event.exchange or event.routing_key)
                    and event.message and (predicate is None or predicate(event.message)))

        events = self.events("publish", predicate=is_wanted, known_name=name, **where)
        return [event.message for event in events if event.message]

    def settle(self, timeout: Duration = 5, *, empty: Sequence[str] = (),
               ignore_auto_ack: bool = False, ignore_lost_consumers: bool = False) -> None:
        """Waits until consumers have acknowledged everything that they can receive.

        The queues in `empty` must be empty even if they have no consumer. An automatic ack hides
        when the work ends, so it is an error unless `ignore_auto_ack` is set. It also waits for a
        consumer that a fault has taken away, unless `ignore_lost_consumers` is set.
        """
        __tracebackhide__ = True
        self.call("POST", "/test/settle",
                  _settle_request(timeout, empty, ignore_auto_ack, ignore_lost_consumers))

    def advance(self, duration: Duration = 0, *, settle: bool = False,
                timeout: Duration = 5, empty: Sequence[str] = (), ignore_auto_ack: bool = False,
                ignore_lost_consumers: bool = False, **units: float) -> None:
        """Moves the clock by `duration` plus `units`, which are timedelta's, such as `minutes`.

        With `settle`, it settles before the first deadline on the way and after each one.
        """
        __tracebackhide__ = True
        for unit in units:
            if unit not in _UNITS:
                nearest, = difflib.get_close_matches(unit, _UNITS, 1, 0)
                raise TypeError(f"unknown argument {unit!r}; did you mean {nearest!r}?")
        total = _milliseconds(duration) + _milliseconds(timedelta(**units))
        options = _settle_request(timeout, empty, ignore_auto_ack, ignore_lost_consumers)
        self.call("POST", "/test/clock", {"advance_ms": total, "settle": settle, **options})

    def freeze(self, frozen: bool = True) -> None:
        """Stops the clock, so that only advance() moves it. freeze(False) lets it run again."""
        _require("frozen", frozen, bool)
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
        """Empties the queues, the record and the rules. Definitions and connections stay.

        It then raises KitError like verify(), unless that or report() has shown the rule.
        """
        __tracebackhide__ = True
        self.call("POST", "/test/reset", {"verify": True})

    def report(self) -> str:
        """Returns the last events and the queues as text, or the reason why it cannot."""
        try:
            return str(self.call("GET", "/test/report")["text"])
        except KitError as error:
            return str(error)

    def verify(self) -> None:
        """Raises KitError if a fault rule has not fired as often as it asks for."""
        __tracebackhide__ = True
        self.call("POST", "/test/verify")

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
