"""A client of SQS's JSON protocol that costs little, and does not sign its requests."""

import json
import re
import socket
import ssl
from typing import Any


def request(action: str, **fields: Any) -> bytes:
    body = json.dumps(fields).encode()
    head = (
        f"POST / HTTP/1.1\r\nHost: sqs\r\n"
        f"X-Amz-Target: AmazonSQS.{action}\r\n"
        f"Content-Type: application/x-amz-json-1.0\r\n"
        f"Content-Length: {len(body)}\r\n\r\n"
    )
    return head.encode() + body


class Client:
    """One connection, with at most one request under way."""

    def __init__(self, port: int, context: ssl.SSLContext | None) -> None:
        plain = socket.create_connection(("127.0.0.1", port))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = plain
        if context:
            self.socket = context.wrap_socket(
                plain, server_hostname="localhost"
            )
        self.input = b""

    def send(self, octets: bytes) -> None:
        self.socket.sendall(octets)

    def read(self) -> bytes | None:
        """An answer's body; None where more has to come."""
        self.input += self.socket.recv(1 << 20)
        head, found, body = self.input.partition(b"\r\n\r\n")
        if not found:
            return None
        size = int(re.findall(rb"Content-Length: (\d+)", head)[0])
        if len(body) < size:
            return None
        if not head.startswith(b"HTTP/1.1 200"):
            raise RuntimeError(body.decode())
        self.input = body[size:]
        return body[:size]

    def ask(self, action: str, **fields: Any) -> Any:
        self.send(request(action, **fields))
        while (body := self.read()) is None:
            pass
        return json.loads(body)
