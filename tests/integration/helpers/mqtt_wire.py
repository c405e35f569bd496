"""A strict client for MQTT 3.1, 3.1.1 and 5 that can send any packet, over TCP or WebSocket."""

import collections
import socket

import websocket

(CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE,
 UNSUBACK, PINGREQ, PINGRESP, DISCONNECT) = range(1, 15)
HANGS_S = 120
# Each property of MQTT 5 has an identifier, and a size in bytes or the name of its type.
PROPERTIES = {
    "payload-format": (1, 1), "message-expiry": (2, 4), "content-type": (3, "text"),
    "response-topic": (8, "text"), "correlation-data": (9, "text"),
    "subscription-identifier": (11, "varint"), "session-expiry": (17, 4),
    "assigned-client-id": (18, "text"), "server-keep-alive": (19, 2),
    "authentication-method": (21, "text"), "authentication-data": (22, "text"),
    "request-problem": (23, 1), "will-delay": (24, 4), "request-response": (25, 1),
    "response-information": (26, "text"), "server-reference": (28, "text"),
    "reason-string": (31, "text"), "receive-maximum": (33, 2), "topic-alias-maximum": (34, 2),
    "topic-alias": (35, 2), "maximum-qos": (36, 1), "retain-available": (37, 1),
    "user-property": (38, "pair"), "maximum-packet-size": (39, 4), "wildcards-available": (40, 1),
    "identifiers-available": (41, 1), "shared-available": (42, 1)}
PROPERTY_TYPES = dict(PROPERTIES.values())

Message = collections.namedtuple("Message", "topic payload qos retain packet_id properties",
                                 defaults=(0, False, 0, None))


class Malformed(Exception):
    """The broker has sent bytes that are no valid packet."""


class Packet(collections.namedtuple("Packet", "type flags body")):
    @property
    def packet_id(self):
        return int.from_bytes(self.body[:2], "big")


def as_bytes(value):
    return value if isinstance(value, bytes) else value.encode(errors="surrogateescape")


def text(value):
    data = as_bytes(value)[:65_535]
    return len(data).to_bytes(2, "big") + data


def varint(number):
    return bytes([number]) if number < 128 else bytes([number % 128 + 128]) + varint(number // 128)


def packet(kind, body=b"", flags=0):
    flags = 2 if kind in (PUBREL, SUBSCRIBE, UNSUBSCRIBE) else flags
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


def acknowledgement(kind, packet_id):
    return packet(kind, packet_id.to_bytes(2, "big"))


class Reader:
    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, size):
        self.at += size
        if self.at > len(self.data):
            raise Malformed(f"{self.data[:100]!r} ends too early")
        return self.data[self.at - size:self.at]

    def number(self, size):
        return int.from_bytes(self.take(size), "big")

    def text(self):
        return self.take(self.number(2))

    def pair(self):
        return self.text(), self.text()

    def varint(self):
        byte = self.number(1)
        return byte if byte < 128 else byte - 128 + 128 * self.varint()

    def properties(self):
        """Returns a list of identifiers and values."""
        block, found = Reader(self.take(self.varint())), []
        while block.at < len(block.data):
            identifier = block.number(1)
            kind = PROPERTY_TYPES.get(identifier)
            if not kind:
                raise Malformed(f"{block.data[:100]!r} has the unknown property {identifier}")
            value = getattr(block, kind)() if isinstance(kind, str) else block.number(kind)
            found.append((identifier, value))
        return found


class Connection:
    """`level` is 3 for MQTT 3.1, 4 for 3.1.1, or 5."""

    def __init__(self, port, level=4, web=False):
        self.level = level
        self.socket = socket.create_connection(("127.0.0.1", port), HANGS_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.web = web and websocket.create_connection(
            f"ws://127.0.0.1:{port}/ws", socket=self.socket, subprotocols=["mqtt"])
        self.input = b""

    def close(self):
        self.socket.close()

    def send(self, data):
        if self.web:
            self.web.send_binary(data)
        else:
            self.socket.sendall(data)

    def properties(self, values):
        """Encodes a dictionary of properties, if the version has any."""
        block = b""
        for name, value in (values or {}).items():
            identifier, kind = PROPERTIES[name]
            block += bytes([identifier]) + (
                text(value) if kind == "text" else
                text(value[0]) + text(value[1]) if kind == "pair" else
                varint(value % 2 ** 28) if kind == "varint" else
                (value % 256 ** kind).to_bytes(kind, "big"))
        return varint(len(block)) + block if self.level == 5 else b""

    def connect_bytes(self, client_id, clean=True, will=None, login=("guest", "guest"),
                      properties=None):
        flags, fields = 0xC0 | clean << 1, text(client_id)
        if will:
            flags |= 4 | will.qos << 3 | will.retain << 5
            fields += self.properties(will.properties) + text(will.topic) + text(will.payload)
        return packet(CONNECT, text("MQIsdp" if self.level == 3 else "MQTT") +
                      bytes([self.level, flags, 0, 0]) + self.properties(properties) + fields +
                      text(login[0]) + text(login[1]))

    def connect(self, *arguments, **options):
        """Takes the arguments of connect_bytes(). Returns Session Present and the return code."""
        self.send(self.connect_bytes(*arguments, **options))
        answer = Reader(self.expect(CONNACK).body)
        present, code = answer.take(2)
        if self.level == 5:
            answer.properties()
        return bool(present), code

    def publish_bytes(self, message):
        packet_id = message.packet_id.to_bytes(2, "big") if message.qos else b""
        return packet(PUBLISH, text(message.topic) + packet_id +
                      self.properties(message.properties) + as_bytes(message.payload),
                      message.qos << 1 | message.retain)

    def subscribe_bytes(self, filters, properties=None):
        """`filters` has the byte of options, or just the QoS, for each filter."""
        return packet(SUBSCRIBE, b"\0\1" + self.properties(properties) + b"".join(
            text(one) + bytes([options]) for one, options in filters.items()))

    def subscribe(self, filters):
        """Requires that the broker grants each filter, and sends nothing before its SUBACK."""
        self.send(self.subscribe_bytes(filters))
        granted = self.expect(SUBACK).body[-len(filters):]
        if granted != bytes(options & 3 for options in filters.values()):
            raise ConnectionError(f"the SUBACK for {filters} has the codes {list(granted)}")

    def message_of(self, publish):
        fields, qos = Reader(publish.body), publish.flags >> 1 & 3
        topic, packet_id = fields.text(), fields.number(2) if qos else 0
        properties = fields.properties() if self.level == 5 else None
        return Message(topic, fields.data[fields.at:], qos, bool(publish.flags & 1), packet_id,
                       properties)

    def read(self):
        """Returns the next packet. Raises ConnectionError at the end of the connection."""
        while not (found := self.take_packet()):
            self.receive()
        return found

    def expect(self, kind):
        found = self.read()
        if found.type == DISCONNECT != kind:
            raise ConnectionError(f"the broker has sent {found}")
        if found.type != kind:
            raise Malformed(f"{found} has come instead of a packet of type {kind}")
        return found

    def receive(self):
        """Waits for more input."""
        try:
            opcode, data = self.web.recv_data() if self.web else (None, self.socket.recv(1 << 16))
        except websocket.WebSocketConnectionClosedException as error:
            raise ConnectionError(str(error)) from None
        if not data or opcode == websocket.ABNF.OPCODE_CLOSE:
            raise ConnectionError("the broker has closed the connection")
        self.input += data

    def take_packet(self):
        """Returns the next packet of the input, or None if it is incomplete."""
        fields = Reader(self.input)
        try:
            first = fields.number(1)
            body = fields.take(fields.varint())
        except Malformed:
            return None
        self.input = self.input[fields.at:]
        return Packet(first >> 4, first & 15, body)
