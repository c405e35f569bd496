"""An AMQP connection that requires a reply to each request, and decodes every frame."""

import collections
import socket
import struct

import amqp_codec as codec
from finding import GIVE_UP_S, Finding, short

Received = collections.namedtuple("Received", "name fields properties body")
CAPABILITIES = dict.fromkeys(
    ("authentication_failure_close", "connection.blocked", "consumer_cancel_notify"), True)


class Refused(Exception):
    """The broker closed the channel or the connection, or blocked it. That counts as a reply."""


class Connection:
    """Has one channel, and opens it again after the broker has closed it."""

    def __init__(self, port, user, password, vhost, properties=None):
        self.buffer = bytearray()
        self.frame_max = 8192
        self.is_open = True
        self.has_channel = False
        self._reset_channel()
        try:
            self.socket = socket.create_connection(("127.0.0.1", port), GIVE_UP_S)
        except ConnectionError as error:
            raise Finding(f"the AMQP port accepts no connection: {error}") from None
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._write(b"AMQP\0\0\x09\x01")
        self._await("connection.start")
        self._send(0, "connection.start-ok", {
            "client-properties": {**(properties or {}), "capabilities": CAPABILITIES},
            "mechanism": "PLAIN", "response": f"\0{user}\0{password}", "locale": "en_US"})
        tune = self._await("connection.tune").fields
        self.frame_max = tune["frame-max"]
        self._send(0, "connection.tune-ok", {**tune, "heartbeat": 0})
        self._send(0, "connection.open", {"virtual-host": vhost})
        self._await("connection.open-ok")

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.drop() if kind else self.close()

    def call(self, name, fields=None, properties=None, body=""):
        """Returns the reply. For a publish with a confirm, that is the ack or the nack."""
        fields = fields or {}
        method = codec.METHODS[name]
        self._open_channel()
        self._write(self._request(name, fields, properties, body))
        if method.has_content and self.confirms:
            return self._await("basic.ack", "basic.nack")
        if method.replies and not (fields.get("no-wait") or fields.get("nowait")):
            reply = self._await(*method.replies)
        else:
            # This request has no effect. Its reply shows that the method before it was handled.
            self._send(1, "access.request", {})
            reply = self._await("access.request-ok")
        if reply.name == "basic.get-ok" and fields.get("no-ack"):
            self.tags.pop()
        self.confirms |= name == "confirm.select"
        self.is_transactional |= name == "tx.select"
        self.has_channel = name != "channel.close"
        return reply

    def pipeline(self, calls):
        """Sends each tuple of arguments for call() in one write. Only the end may follow."""
        self._open_channel()
        self._write(b"".join(self._request(*call) for call in calls))

    def next_delivery(self):
        return self.deliveries.popleft() if self.deliveries else self._await("basic.deliver")

    def close(self):
        try:
            if self.is_open:
                self._send(0, "connection.close", {"reply-code": 200})
                self._await("connection.close-ok")
        except Refused:
            pass
        self.drop()

    def drop(self):
        self.is_open = False
        self.socket.close()

    def _open_channel(self):
        if not self.has_channel:
            self._reset_channel()
            self._send(1, "channel.open", {})
            self._await("channel.open-ok")
            self.has_channel = True

    def _reset_channel(self):
        self.confirms = False
        self.is_transactional = False
        self.tags = []  # These deliveries are not settled yet.
        self.deliveries = collections.deque(maxlen=10_000)

    def _content(self, properties, body):
        data, step = codec.raw(body), self.frame_max - 8
        return codec.frame(codec.HEADER, 1, codec.encode_header(properties or {}, len(data))) + \
            b"".join(codec.frame(codec.BODY, 1, data[at:at + step])
                     for at in range(0, len(data), step))

    def _request(self, name, fields, properties=None, body=""):
        content = self._content(properties, body) if codec.METHODS[name].has_content else b""
        return codec.frame(codec.METHOD, 1, codec.encode_method(name, fields)) + content

    def _send(self, channel, name, fields):
        self._write(codec.frame(codec.METHOD, channel, codec.encode_method(name, fields)))

    def _write(self, data):
        try:
            self.socket.sendall(data)
        except (ConnectionError, TimeoutError):
            pass  # The next read finds the reason: a close, a block, or no reply.

    def _end(self, reason):
        self.drop()
        raise Refused(reason)

    def _await(self, *names):
        while True:
            try:
                got = self._receive()
            except codec.Malformed as error:
                raise Finding(f"a frame from the broker does not decode: {error}") from None
            except TimeoutError:
                raise Finding(f"no {' or '.join(names)} arrives") from None
            if got.name in ("basic.deliver", "basic.get-ok"):
                self.tags.append(got.fields["delivery-tag"])
            if got.name in names:
                return got
            reason = f"{got.name} {got.fields.get('reply-text', '')}"
            if got.name == "basic.deliver":
                self.deliveries.append(got)
            elif got.name == "channel.close":
                self._send(1, "channel.close-ok", {})
                self.has_channel = False
                if "connection.close-ok" not in names:
                    raise Refused(reason)
            elif got.name == "connection.close":
                self._send(0, "connection.close-ok", {})
                self._end(reason)
            elif got.name == "connection.blocked":
                self._end(reason)

    def _receive(self):
        method, fields = codec.decode_method(self._frame(codec.METHOD))
        properties, body = None, b""
        if method.has_content:
            properties, size = codec.decode_header(self._frame(codec.HEADER))
            while len(body) < size:
                body += self._frame(codec.BODY)
            if len(body) > size:
                raise codec.Malformed(f"a body of {size} bytes has {len(body)}")
        return Received(method.name, fields, properties, body.decode(errors="surrogateescape"))

    def _frame(self, expected):
        kind, _, size = struct.unpack(">BHI", self._read(7))
        # As in RabbitMQ, a content header is sent whole even if the broker's own headers make it
        # larger than frame_max.
        if kind != expected or size > (2 ** 28 if kind == codec.HEADER else self.frame_max - 8):
            raise codec.Malformed(f"it has type {kind} and {size} bytes, but type {expected} is "
                                  f"expected, and frame_max is {self.frame_max}")
        data = self._read(size + 1)
        if data[-1] != 0xCE:
            raise codec.Malformed(f"it has no end marker: {short(data)}")
        return data[:-1]

    def _read(self, size):
        while len(self.buffer) < size:
            try:
                data = self.socket.recv(1 << 18)
            except ConnectionError:
                data = b""
            if not data:
                self._end("the socket was closed")
            self.buffer += data
        data = bytes(self.buffer[:size])
        del self.buffer[:size]
        return data
