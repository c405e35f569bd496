"""The values that a test broker returns: messages, and the events of its record."""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass, field
from typing import Any, Mapping


@dataclass(frozen=True)
class Message:
    """A message, with the exchange and the routing key that it was published with."""

    exchange: str
    routing_key: str
    body: bytes
    # The keys are those of the HTTP API, such as content_type and message_id.
    properties: Mapping[str, Any]

    @property
    def text(self) -> str:
        """The body, decoded as UTF-8."""
        return self.body.decode()

    @property
    def json(self) -> Any:
        """The body, parsed as JSON."""
        return json.loads(self.body)

    @property
    def headers(self) -> Mapping[str, Any]:
        """The message's headers, which may be empty."""
        return dict(self.properties.get("headers") or {})


@dataclass(frozen=True)
class Event:
    """One entry of the record. A field that does not apply to the kind is empty."""

    number: int
    kind: str
    node: int
    time_ms: int
    connection: str = ""
    protocol: str = ""
    user: str = ""
    vhost: str = ""
    channel: int = 0
    exchange: str = ""
    routing_key: str = ""
    queue: str = ""
    queues: list[str] = field(default_factory=list)
    destination: str = ""
    dead_letter_exchange: str = ""
    consumer_tag: str = ""
    delayed: bool = False
    redelivered: bool = False
    auto_ack: bool = False
    requeue: bool = False
    reason: str = ""
    scope: str = ""
    by: str = ""
    code: int = 0
    text: str = ""
    fault: int = 0
    action: str = ""
    on: str = ""
    message: Message | None = None
    refused: bool = False

    def __repr__(self) -> str:
        shown = (f"{name}={value!r}" for name, value in vars(self).items() if value)
        return f"Event({', '.join(shown)})"


def parse_message(fields: Mapping[str, Any]) -> Message:
    """Converts a message in the format of the kit's protocol."""
    binary = fields["body_encoding"] == "base64"
    return Message(fields["exchange"], fields["routing_key"],
                   base64.b64decode(fields["body"]) if binary else fields["body"].encode(),
                   fields["properties"])


def parse_event(fields: Mapping[str, Any]) -> Event:
    """Converts an event in the format of the kit's protocol."""
    known = {name: fields[name] for name in Event.__dataclass_fields__ if name in fields}
    return Event(**known, message=parse_message(fields) if "body" in fields else None)
