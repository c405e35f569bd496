"""Runs `leveret test` and `leveret ctl` at the kit that the variable LEVERET_KIT_URL names."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import socket
import tempfile
import threading
import weakref
from pathlib import Path
from typing import Any, Callable, Sequence
from urllib.parse import urlsplit

KIT_VARIABLE = "LEVERET_KIT_URL"
_CONNECT_SECONDS = 30
_connections: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def is_attached() -> bool:
    """Whether brokers run at a kit instead of in child processes."""
    return bool(os.environ.get(KIT_VARIABLE))


def _read_files(arguments: Sequence[str]) -> dict[str, object]:
    """The kit cannot see this machine's files. It reports one that is missing."""
    files: dict[str, object] = {}
    for option, name in zip(arguments, arguments[1:]):
        if option == "--definitions" and os.path.isdir(name):
            files[name] = {one.name: one.read_text("utf-8") for one in Path(name).glob("*.json")}
        elif option == "--definitions" and os.path.exists(name):
            files[name] = Path(name).read_text("utf-8")
    return files


def _connect(request: dict[str, object]) -> socket.socket:
    url = urlsplit(os.environ[KIT_VARIABLE])
    if url.scheme != "leveret" or not (url.username and url.hostname and url.port):
        raise RuntimeError(f"{KIT_VARIABLE} must have the form leveret://TOKEN@HOST:PORT")
    line = json.dumps({"token": url.username, "host": url.hostname, **request})
    try:
        with contextlib.ExitStack() as on_failure:
            connection = on_failure.enter_context(
                socket.create_connection((url.hostname, url.port), _CONNECT_SECONDS))
            connection.settimeout(None)
            connection.sendall(line.encode() + b"\n")
            on_failure.pop_all()
    except OSError as error:
        raise RuntimeError(f"no kit answers at {url.hostname}:{url.port}, which {KIT_VARIABLE} "
                           f"names: {error}") from None
    _connections.add(connection)
    return connection


def _release_in_child() -> None:
    """A forked child must neither keep its parent's brokers alive nor end them."""
    for connection in _connections:
        if connection.fileno() >= 0:
            os.close(connection.detach())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_release_in_child)


class Attachment:
    """A command at the kit, which runs as long as the connection lasts.

    `result` is the first JSON object that the command prints. `output` has all other lines once
    close() has returned. With `on_line`, a thread reads them as they come, and passes them on.
    """

    def __init__(self, arguments: Sequence[str],
                 on_line: Callable[[str], object] | None = None) -> None:
        self.output = ""
        self._on_line = on_line
        self._reader: threading.Thread | None = None
        self._folder = ""
        self._connection = _connect({"arguments": arguments, "files": _read_files(arguments)})
        self._stream = self._connection.makefile("rb")
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.result = self._read()
            if not self.result:
                raise RuntimeError(f"the kit at {KIT_VARIABLE} did not start `leveret "
                                   f"{arguments[0]}`\n{self.output}")
            if "ca_certificate" in self.result:
                self._folder = tempfile.mkdtemp(prefix="leveret-")
                self.result["ca_file"] = os.path.join(self._folder, "ca.pem")
                Path(self.result["ca_file"]).write_text(self.result["ca_certificate"])
            on_failure.pop_all()
        if on_line:
            self._reader = threading.Thread(target=self._read, daemon=True)
            self._reader.start()

    def close(self) -> None:
        """Returns when the command has ended. In a forked child, it does nothing."""
        if self._connection.fileno() < 0:
            return
        with self._connection, self._stream:
            with contextlib.suppress(OSError):
                self._connection.shutdown(socket.SHUT_WR)
            if self._reader:
                self._reader.join()
            self._read()
        if self._folder:
            shutil.rmtree(self._folder)

    def _read(self) -> dict[str, Any]:
        """Reads up to the next JSON object, or to the end."""
        with contextlib.suppress(OSError):
            for data in self._stream:
                line = data.decode(errors="replace")
                if line.startswith("{"):
                    return dict(json.loads(line))
                self.output += line
                if self._on_line:
                    self._on_line(line)
        return {}
