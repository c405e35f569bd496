"""A broker in a process of its own, which does not outlive this one."""

from __future__ import annotations

import atexit
import base64
import contextlib
import http.client
import os
import platform
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path
from typing import Iterator, Mapping
from urllib.parse import quote, urlsplit

from .attachment import KIT_VARIABLE, Attachment, is_attached

# These brokers were started by this process and have not been stopped.
_running: set[Broker] = set()


def binary() -> str:
    """The path of the program `leveret` that this package brings."""
    path = Path(__file__).with_name("bin") / "leveret"
    if not path.exists():
        raise RuntimeError(
            f"this package has no program leveret for {sys.platform} on {platform.machine()}. "
            f"For tests, run `leveret kit` in a container, and set {KIT_VARIABLE} to its URL "
            "(docs/testing.md)")
    return str(path)


def setting_text(value: object) -> str:
    """Returns the value as leveret.conf spells it."""
    return str(value).lower() if isinstance(value, bool) else str(value)


class Broker:
    """Runs from the constructor's return to stop().

    `settings` are keys and values as in leveret.conf. Nothing else configures
    the broker: it ignores the machine's files and the environment. With
    `data_dir` durable queues are kept there; without it all is in memory.
    """

    def __init__(self, settings: Mapping[str, object] | None = None,
                 data_dir: str | Path | None = None) -> None:
        given = {"listeners.tcp.default": "127.0.0.1:0",
                 "management.tcp.ip": "127.0.0.1", "management.tcp.port": 0,
                 **(settings or {})}
        self._settings = {key: setting_text(value)
                          for key, value in given.items()}
        self._user = self._settings.get("default_user", "guest")
        self._password = self._settings.get("default_pass", "guest")
        self._listening: dict[str, str] = {}
        options = [word for key, value in self._settings.items()
                   for word in ("--set", f"{key}={value}")]
        self._start(options, data_dir)

    def _start(self, options: list[str], data_dir: str | Path | None) -> None:
        command = [binary(), "serve", "--isolated", "--ephemeral",
                   "--until-stdin-ends", *options]
        if data_dir is not None:
            command += ["--data-dir", str(data_dir)]
        self._final_log = ""
        self._log = tempfile.TemporaryFile()
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self._log.close)
            # The broker stops when the other end of its standard input is
            # closed, which happens however this process ends.
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=self._log, text=True)
            _running.add(self)
            on_failure.callback(self.stop)
            if not self._await_ready():
                self.stop()
                raise RuntimeError(f"the broker did not start\n{self.log()}")
            on_failure.pop_all()
        atexit.register(self.stop)

    @property
    def url(self) -> str:
        """The URL of the default user in the default virtual host, for example
        amqp://guest:guest@127.0.0.1:41235/%2F"""
        return self._url_of(self._settings.get("default_vhost", "/"))

    @contextlib.contextmanager
    def virtual_host(self) -> Iterator[str]:
        """The URL of a new, empty virtual host. It is deleted in the end."""
        name = f"test-{uuid.uuid4().hex[:12]}"
        self._request("PUT", f"/api/vhosts/{name}")
        try:
            yield self._url_of(name)
        finally:
            self._request("DELETE", f"/api/vhosts/{name}")

    def log(self) -> str:
        """What the broker has logged."""
        if self._log.closed:
            return self._final_log
        # The broker shares the file's offset, so reading must not move it.
        file = self._log.fileno()
        data = os.pread(file, os.fstat(file).st_size, 0)
        return data.decode(errors="replace")

    def stop(self) -> None:
        """Returns when the broker is gone. A second call does nothing, and
        neither does a call in a forked child."""
        if self not in _running:
            return
        # Closing the pipe is not enough: another process may hold a copy.
        self._process.terminate()
        self._process.wait()
        self._release()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _await_ready(self) -> bool:
        """Reads the listeners' addresses. Returns False if the broker ends."""
        assert self._process.stdout
        # The broker ignores SIGPIPE, so later output is discarded.
        with self._process.stdout as lines:
            for line in lines:
                if line.startswith("listening "):
                    url = urlsplit(line.split()[1])
                    self._listening[url.scheme] = url.netloc
                if line.startswith("Server startup complete"):
                    return True
        return False

    def _release(self) -> None:
        """Closes the files that this process holds for the broker."""
        _running.discard(self)
        atexit.unregister(self.stop)
        self._final_log = self.log()
        self._log.close()
        assert self._process.stdin
        self._process.stdin.close()
        # In a forked child, this tells Popen that it has nothing to wait for.
        self._process.poll()

    def _url_of(self, virtual_host: str) -> str:
        user, password, path = (
            quote(part, safe="")
            for part in (self._user, self._password, virtual_host))
        return f"amqp://{user}:{password}@{self._listening['amqp']}/{path}"

    def _request(self, method: str, path: str) -> None:
        """Calls the HTTP API as the default user."""
        prefix = self._settings.get("management.path_prefix", "").strip("/")
        if prefix:
            path = f"/{prefix}{path}"
        login = base64.b64encode(f"{self._user}:{self._password}".encode())
        connection = http.client.HTTPConnection(self._listening["http"])
        with contextlib.closing(connection):
            connection.request(method, path, headers={
                "Authorization": f"Basic {login.decode()}",
                "Content-Length": "0"})
            answer = connection.getresponse()
            text = answer.read().decode(errors="replace")
            if answer.status >= 300:
                raise RuntimeError(f"{method} {path}: {answer.status} {text}")


class AttachedBroker(Broker):
    """Runs at the kit, as a test broker with the defaults of an ordinary one."""

    def _start(self, options: list[str], data_dir: str | Path | None) -> None:
        if data_dir is not None:
            raise RuntimeError(f"data_dir: a broker at {KIT_VARIABLE} keeps everything in memory")
        self._attachment = Attachment(["test", "--like", "leveret", "--log", *options],
                                      on_line=lambda _: None)
        node = self._attachment.result["nodes"][0]
        for scheme, key in (("amqp", "amqp_url"), ("http", "management_url")):
            self._listening[scheme] = urlsplit(node[key]).netloc.rpartition("@")[2]
        atexit.register(self.stop)

    def log(self) -> str:
        return self._attachment.output

    def stop(self) -> None:
        atexit.unregister(self.stop)
        self._attachment.close()


def _release_in_child() -> None:
    """A forked child may use its parent's brokers, but it must neither keep
    them alive nor stop them."""
    for broker in list(_running):
        broker._release()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_release_in_child)


def start(settings: Mapping[str, object] | None = None,
          data_dir: str | Path | None = None) -> Broker:
    """A running broker. It ends with stop(), or with this program."""
    return (AttachedBroker if is_attached() else Broker)(settings, data_dir)
