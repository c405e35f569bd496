"""An AMQP connection that requires a reply to each request, and decodes every frame."""

import collections

import amqp_codec as codec
import amqp_wire as wire
from amqp_socket import AmqpSocket
from finding import GIVE_UP_S, Finding

Received = collections.namedtuple("Received", "name fields properties body")
CAPABILITIES = dict.fromkeys(
    ("authentication_failure_close", "connection.blocked", "consumer_cancel_notify"), True)


class Refused(Exception):
    """The broker closed the channel or the connection, or blocked it. That counts as a reply."""


def _with_hyphens(values):
    """Returns the values under the names that the specification gives them."""
    return {name.replace("_", "-"): value for name, value in (values or {}).items()}


class Connection(AmqpSocket):
    """Has one channel, and opens it again after the broker has closed it."""

    def __init__(self, port, user, password, vhost, properties=None):
        self.is_open = True
        self.has_channel = False
        self._reset_channel()
        try:
            super().__init__(("127.0.0.1", port), GIVE_UP_S)
        except ConnectionError as error:
            raise Finding(f"the AMQP port accepts no connection: {error}") from None
        self.handshake(self._await_values, codec.fitted_fields("connection.start-ok", {
            "client-properties": {**(properties or {}), "capabilities": CAPABILITIES},
            "mechanism": "PLAIN", "response": f"\0{user}\0{password}"}), codec.raw(vhost)[:255])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.drop() if kind else self.close()

    def call(self, name, fields=None, properties=None, body=""):
        """Returns the reply. For a publish with a confirm, that is the ack or the nack."""
        fields = fields or {}
        method = codec.METHODS[name]
        self._open_channel()
        self.write(self._request(name, fields, properties, body))
        if method.has_content and self.confirms:
            return self._await("basic.ack", "basic.nack")
        if method.replies and not (fields.get("no-wait") or fields.get("nowait")):
            reply = self._await(*method.replies)
        else:
            # This request has no effect. Its reply shows that the method before it was handled.
            self.send_method(1, "access.request", {})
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
        self.write(b"".join(self._request(*call) for call in calls))

    def next_delivery(self):
        return self.deliveries.popleft() if self.deliveries else self._await("basic.deliver")

    def close(self):
        try:
            if self.is_open:
                self.send_method(0, "connection.close", {"reply_code": 200})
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
            self.send_method(1, "channel.open", {})
            self._await("channel.open-ok")
            self.has_channel = True

    def _reset_channel(self):
        self.confirms = False
        self.is_transactional = False
        self.tags = []  # These deliveries are not settled yet.
        self.deliveries = collections.deque(maxlen=10_000)

    def _request(self, name, fields, properties=None, body=""):
        data = wire.method_frame(1, name, codec.fitted_fields(name, fields))
        if not codec.METHODS[name].has_content:
            return data
        return data + wire.content_frames(
            1, codec.fitted_properties(properties or {}), codec.raw(body), self.frame_max)

    def write(self, data):
        try:
            super().write(data)
        except (ConnectionError, TimeoutError):
            pass  # The next read finds the reason: a close, a block, or no reply.

    def _end(self, reason):
        self.drop()
        raise Refused(reason)

    def _await_values(self, name):
        return {key.replace("-", "_"): value for key, value in self._await(name).fields.items()}

    def _await(self, *names):
        while True:
            try:
                got = self._receive()
            except wire.Malformed as error:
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
                self.send_method(1, "channel.close-ok", {})
                self.has_channel = False
                if "connection.close-ok" not in names:
                    raise Refused(reason)
            elif got.name == "connection.close":
                self.send_method(0, "connection.close-ok", {})
                self._end(reason)
            elif got.name == "connection.blocked":
                self._end(reason)

    def _receive(self):
        command = None
        while not command:
            try:
                frame = self.read_frame()
            except ConnectionError:
                self._end("the socket was closed")
            # As in RabbitMQ, a content header is sent whole even if the broker's own headers make
            # it larger than frame_max.
            if frame.type != wire.HEADER and len(frame.payload) > self.frame_max - 8:
                raise wire.Malformed(
                    f"it has {len(frame.payload)} bytes, and frame_max is {self.frame_max}")
            command = self.assemble(frame)
        return Received(
            command.name, _with_hyphens(command.values), _with_hyphens(command.properties),
            (command.body or b"").decode(errors="surrogateescape"))
