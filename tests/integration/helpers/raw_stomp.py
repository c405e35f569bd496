"""A strict STOMP client that can send any frame, over TCP or WebSocket."""

import collections
import re
import socket

import websocket

Frame = collections.namedtuple("Frame", "command headers body")
ESCAPES = {"\\": "\\\\", "\n": "\\n", "\r": "\\r", ":": "\\c"}
MEANINGS = {escape: meaning for meaning, escape in ESCAPES.items()}
HANGS_S = 120


def encode(command, headers, body=b""):
    def escaped(value):
        text = str(value).lower() if isinstance(value, bool) else str(value)
        return text if command == "CONNECT" else text.translate(str.maketrans(ESCAPES))

    if body:
        headers = {**headers, "content-length": len(body)}
    lines = [command, *(f"{escaped(name)}:{escaped(value)}" for name, value in headers.items())]
    return "\n".join([*lines, "", ""]).encode(errors="surrogateescape") + body + b"\0"


class RawStomp:
    def __init__(self, port, web=False, context=None, **web_options):
        self.socket = socket.create_connection(("127.0.0.1", port), HANGS_S)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")
        self.web = web and websocket.create_connection(
            f"ws://127.0.0.1:{port}/ws", socket=self.socket, **web_options)
        self.input = b""
        self.opcode = None  # It belongs to the last WebSocket message.

    def close(self):
        self.socket.close()

    def write(self, data):
        if self.web:
            self.web.send_binary(data)
        else:
            self.socket.sendall(data)

    def send(self, command, headers=None, body=b""):
        self.write(encode(command, headers or {}, body))

    def login(self, **headers):
        self.send("CONNECT", {"accept-version": "1.2", **headers})
        return self.read()

    def ask(self, command, headers=None, body=b""):
        """Sends a frame that asks for a receipt, and returns the next frame."""
        self.send(command, {"receipt": "r", **(headers or {})}, body)
        return self.read()

    def receive(self):
        """Returns the next bytes, which are empty at the end of the connection."""
        try:
            if not self.web:
                return self.socket.recv(1 << 20)
            self.opcode, data = self.web.recv_data()
            return b"" if self.opcode == websocket.ABNF.OPCODE_CLOSE else data
        except (ConnectionError, websocket.WebSocketConnectionClosedException):
            return b""

    def read(self):
        """Returns the next frame, or None at the end of the connection."""
        while not (frame := self._take_frame()):
            if not (data := self.receive()):
                return None
            self.input += data
        return frame

    def _take_frame(self):
        head, end, rest = self.input.lstrip(b"\n").partition(b"\n\n")
        if not end:
            return None
        command, *lines = head.decode(errors="surrogateescape").split("\n")
        headers = {}
        for line in lines:
            name, value = (re.sub(r"\\.?", lambda found: MEANINGS[found[0]], part)
                           for part in line.split(":"))
            headers.setdefault(name, value)
        size = int(headers.get("content-length", 0))
        if len(rest) <= size:
            return None
        if rest[size] != 0 or b"\0" in head:
            raise ValueError(f"a NUL is misplaced in {head!r}")
        self.input = rest[size + 1:]
        return Frame(command, headers, rest[:size])
