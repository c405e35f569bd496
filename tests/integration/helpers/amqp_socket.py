"""The connection under every raw AMQP client of the tests: frames, content and the handshake."""

import collections
import socket
import struct

import amqp_wire as wire

PROTOCOL_HEADER = b"AMQP\x00\x00\x09\x01"

# `properties` and `body` are None if the method has no content.
Command = collections.namedtuple("Command", "name values properties body")


class Closed(ConnectionError):
    pass


class AmqpSocket:
    """Blocks, and sends nothing that it is not told to. An SSL context encrypts it."""

    def __init__(self, address, timeout=None, context=None):
        self.socket = socket.create_connection(address, timeout or socket.getdefaulttimeout())
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=address[0])
        self.frame_max = 8192
        self._buffer = bytearray()
        self._at = 0  # The bytes of the buffer before this position have been read.
        self._contents = {}

    def write(self, data):
        self.socket.sendall(data)

    def send_method(self, channel, name, values):
        self.write(wire.method_frame(channel, name, values))

    def handshake(self, expect, start_ok, vhost, **tuning):
        """Logs in. `expect(name)` returns the values of that method, or raises.

        `tuning` replaces values of connection.tune. By default, there are no heartbeats.
        """
        self.write(PROTOCOL_HEADER)
        expect("connection.start")
        self.send_method(0, "connection.start-ok", {"locale": "en_US", **start_ok})
        tune = {**expect("connection.tune"), "heartbeat": 0, **tuning}
        self.frame_max = tune["frame_max"]
        self.send_method(0, "connection.tune-ok", tune)
        self.send_method(0, "connection.open", {"virtual_host": vhost})
        expect("connection.open-ok")

    def fill(self):
        """Reads from the socket once."""
        del self._buffer[:self._at]
        self._at = 0
        data = self.socket.recv(262144)
        if not data:
            raise Closed("the broker closed the connection")
        self._buffer += data

    def buffered_frame(self):
        """Returns the next frame, or None if it has not arrived completely."""
        buffer, at = self._buffer, self._at
        if len(buffer) - at < 8:
            return None
        kind, channel, size = struct.unpack_from(">BHI", buffer, at)
        end = at + 8 + size
        if len(buffer) < end:
            return None
        if buffer[end - 1] != 0xCE:
            raise wire.Malformed(f"a frame of type {kind} and {size} bytes has no end marker")
        self._at = end
        return wire.Frame(kind, channel, bytes(buffer[at + 7:end - 1]))

    def read_frame(self):
        while not (frame := self.buffered_frame()):
            self.fill()
        return frame

    def assemble(self, frame):
        """Returns the command that this frame completes on its channel, or None."""
        command, size = self._contents.pop(frame.channel, (None, None))
        expected = wire.METHOD if not command else wire.HEADER if size is None else wire.BODY
        if frame.type != expected:
            raise wire.Malformed(f"a frame has type {frame.type} instead of {expected}")
        if frame.type == wire.METHOD:
            command = Command(*wire.decode_method(frame.payload), None, None)
            if command.name not in wire.WITH_CONTENT:
                return command
        elif frame.type == wire.HEADER:
            size, properties = wire.decode_header(frame.payload)
            command = command._replace(properties=properties, body=bytearray())
        else:
            command.body.extend(frame.payload)
        if size is None or len(command.body) < size:
            self._contents[frame.channel] = command, size
            return None
        if len(command.body) > size:
            raise wire.Malformed(f"a body of {size} bytes has {len(command.body)}")
        return command._replace(body=bytes(command.body))
