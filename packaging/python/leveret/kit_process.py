"""The process `leveret test`, and calls of its JSON protocol."""

from __future__ import annotations

import atexit
import contextlib
import http.client
import json
import os
import subprocess
from typing import Any, Sequence
from urllib.parse import urlsplit

from .broker import binary


class KitError(AssertionError):
    """A call has failed. `code` is the protocol's name for the error, such as `timeout`."""

    def __init__(self, reason: str, code: str = "") -> None:
        super().__init__(reason)
        self.code = code


class KitProcess:
    """Runs from the constructor's return until close(), or until this process ends.

    Threads and forked children may call it at the same time.
    """

    def __init__(self, options: Sequence[str]) -> None:
        self.closed = False
        self._owner = os.getpid()
        # The new session keeps Ctrl-C in a debugger from ending the broker.
        self._process = subprocess.Popen(
            [binary(), "test", *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=None if "--log" in options else subprocess.STDOUT, start_new_session=True)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.description = self._read_description()
            on_failure.pop_all()
        self._address = urlsplit(self.description["http_url"]).netloc
        atexit.register(self.close)

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Returns the parsed reply, or None if it is empty. Raises KitError."""
        __tracebackhide__ = True
        if self.closed:
            raise KitError("the test broker is closed", "unavailable")
        headers = {"Authorization": f"Bearer {self.description['token']}",
                   "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        try:
            with contextlib.closing(http.client.HTTPConnection(self._address)) as connection:
                connection.request(method, path, data, headers)
                with connection.getresponse() as response:
                    status, text = response.status, response.read()
        except (OSError, http.client.HTTPException) as error:
            raise KitError(f"the test broker does not reply: {error}", "unavailable") from None
        reply = json.loads(text) if text else None
        if status >= 400:
            failure = reply or {}
            raise KitError(failure.get("reason", f"{method} {path}: status {status}"),
                           failure.get("error", ""))
        return reply

    def close(self) -> None:
        """Returns when the process has ended. A forked child leaves it running."""
        self.closed = True
        atexit.unregister(self.close)
        if os.getpid() == self._owner:
            self._process.terminate()
            self._process.wait()
        # In a forked child, this tells Popen that it has nothing to wait for.
        self._process.poll()
        assert self._process.stdout
        self._process.stdout.close()

    def _read_description(self) -> dict[str, Any]:
        assert self._process.stdout
        output = b""
        for line in self._process.stdout:
            if line.startswith(b"{"):
                return dict(json.loads(line))
            output += line
        raise RuntimeError(f"the test broker did not start\n{output.decode(errors='replace')}")
